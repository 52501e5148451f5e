// The part of a plan that lets the distribution's Prometheus scrape the node, and keeps its alert rules current.
import type { Draft } from './draft.ts'
import { ServiceError } from './system.ts'
import { variablesIn, withVariable } from './unit-syntax.ts'

/** The jobs in the configuration that Debian ships. */
const defaultJobs = ['prometheus', 'node']

/** @param token of a monitoring account. Without it, only an earlier set-up is updated. @throws ServiceError */
export function planMonitoring(draft: Draft, token: string | undefined): void {
  const { layout, files, shipped, hasPrometheus } = draft.server
  const { prometheus } = layout
  if (token === undefined && !(hasPrometheus && files.has(prometheus.token))) return
  if (!hasPrometheus)
    throw new ServiceError(
      'Prometheus is not installed; on Debian or Ubuntu, run "apt-get install prometheus"',
    )
  const stepCount = draft.steps.length
  draft.write(prometheus.alerts, shipped['prometheus/alerts.yml'] ?? '', { isKept: true })
  if (token !== undefined) planScraping(draft, token)
  if (draft.steps.length > stepCount) draft.run('systemctl', 'restart', 'prometheus.service')
}

function planScraping(draft: Draft, token: string): void {
  const { layout, files, shipped } = draft.server
  const { prometheus } = layout
  const config = files.get(prometheus.config) ?? ''
  const jobs = Array.from(config.matchAll(/^[\s-]*job_name:\s*["']?([^\s"']+)/gm), ([, name = '']) => name)
  if (!jobs.includes('diseq')) {
    if (jobs.some((name) => !defaultJobs.includes(name)))
      throw new ServiceError(
        `${prometheus.config} has jobs of its own; add the job and the rule file of the package's config/prometheus/local.yml to it, and repeat this command`,
      )
    draft.write(prometheus.config, shipped['prometheus/local.yml'] ?? '', { isKept: true })
  }
  // This copy is in the backups.
  draft.write(layout.monitorToken, `${token}\n`, { isSecret: true })
  draft.write(prometheus.token, `${token}\n`, { isSecret: true })
  draft.run('chown', 'prometheus', prometheus.token)
  // Prometheus listens on every address by default, and would show a closed network's metrics to anyone.
  const flags = files.get(prometheus.flags) ?? ''
  const { ARGS = '' } = variablesIn(flags)
  if (!ARGS.includes('--web.listen-address'))
    draft.write(
      prometheus.flags,
      withVariable(flags, 'ARGS', `${ARGS} --web.listen-address=127.0.0.1:9090`.trim()),
    )
}
