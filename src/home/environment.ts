// Recognizes DISEQ_* variables that are not our options. Kubernetes and Docker links inject the addresses of any
// service named `diseq` or `diseq-*` into the environment of neighboring containers.

/** Name suffixes of these variables, with the format of their values. Both must match, so that a misspelled option is
 *  still rejected. */
const serviceForms: readonly (readonly [RegExp, RegExp])[] = [
  [/_SERVICE_HOST$/, /^[0-9a-fA-F.:]+$/],
  [/_SERVICE_PORT(_[A-Z0-9_]+)?$/, /^\d{1,5}$/],
  [/_PORT$/, /^(tcp|udp|sctp):\/\//],
  [/_PORT_\d+_(TCP|UDP|SCTP)(_START|_END)?$/, /^(tcp|udp|sctp):\/\//],
  [/_PORT_\d+_(TCP|UDP|SCTP)_PROTO$/, /^(tcp|udp|sctp)$/],
  [/_PORT_\d+_(TCP|UDP|SCTP)_PORT(_START|_END)?$/, /^\d{1,5}$/],
  [/_PORT_\d+_(TCP|UDP|SCTP)_ADDR$/, /^[0-9a-fA-F.:]+$/],
  // Docker links only: both containers' names, and the linked container's environment.
  [/_NAME$/, /^\/[\w.-]+\/[\w.-]+$/],
  [/^DISEQ(_[A-Z0-9_]+)?_ENV_\w+$/, /^/],
]

/** Whether a variable was injected by Kubernetes service discovery or a Docker link. */
export function isOfService(name: string, value: string): boolean {
  return serviceForms.some(([ending, form]) => ending.test(name) && form.test(value))
}
