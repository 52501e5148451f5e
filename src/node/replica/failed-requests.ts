// Tells a peer's failure from a bug in this node, wherever a request may fail without consequences.
import type { PeerId } from '../../core/types/index.ts'
import { RequestFailed } from '../../util/errors.ts'
import type { Log } from './ports.ts'

export const internalError = 'internal error in a request to a peer; please report this bug'

/** Logs why a request ended without a result. A bug does not stop the node, because a peer's data may have triggered
 *  it. */
export function logFailure(
  log: Log,
  fields: { readonly peer: PeerId; readonly error: unknown },
  text: string,
): void {
  if (fields.error instanceof RequestFailed) log.debug(fields, text)
  else log.error({ ...fields, outcome: text }, internalError)
}
