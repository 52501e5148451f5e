// The part of a plan that lets the distribution's Prometheus scrape the node, and keeps its alert rules current.
import { variablesIn, withVariable } from './environment-file.ts'
import type { PlanBuilder } from './plan-builder.ts'
import { ServiceError } from './system.ts'

/** The jobs in the configuration that Debian ships. */
const defaultJobs = ['prometheus', 'node']

/** @param token of a monitoring account. Without it, only an earlier set-up is updated. @throws ServiceError */
export function planMonitoring(builder: PlanBuilder, token: string | undefined): void {
  const { layout, files, shipped, hasPrometheus } = builder.server
  const { prometheus } = layout
  if (token === undefined && !(hasPrometheus && files.has(prometheus.token))) return
  if (!hasPrometheus)
    throw new ServiceError(
      'Prometheus is not installed; on Debian or Ubuntu, run "apt-get install prometheus"',
    )
  const stepCount = builder.steps.length
  builder.write(prometheus.alerts, shipped['prometheus/alerts.yml'] ?? '', { isKept: true })
  if (token !== undefined) planScraping(builder, token)
  if (builder.steps.length > stepCount) builder.run('systemctl', 'restart', 'prometheus.service')
}

function planScraping(builder: PlanBuilder, token: string): void {
  const { layout, files, shipped } = builder.server
  const { prometheus } = layout
  const config = files.get(prometheus.config) ?? ''
  const jobs = Array.from(config.matchAll(/^[\s-]*job_name:\s*["']?([^\s"']+)/gm), ([, name = '']) => name)
  if (!jobs.includes('diseq')) {
    if (jobs.some((name) => !defaultJobs.includes(name)))
      throw new ServiceError(
        `${prometheus.config} has jobs of its own; add the job and the rule file of the package's config/prometheus/local.yml to it, and repeat this command`,
      )
    builder.write(prometheus.config, shipped['prometheus/local.yml'] ?? '', { isKept: true })
  }
  // This copy is in the backups.
  builder.write(layout.monitorToken, `${token}\n`, { isSecret: true })
  builder.write(prometheus.token, `${token}\n`, { isSecret: true })
  builder.run('chown', 'prometheus', prometheus.token)
  // Prometheus listens on every address by default, and would show a closed network's metrics to anyone.
  const flags = files.get(prometheus.flags) ?? ''
  const { ARGS = '' } = variablesIn(flags)
  if (!ARGS.includes('--web.listen-address'))
    builder.write(
      prometheus.flags,
      withVariable(flags, 'ARGS', `${ARGS} --web.listen-address=127.0.0.1:9090`.trim()),
    )
}
