// The part of a plan that lets the distribution's Prometheus scrape the node, and keeps its alert rules current.
import { createHash } from 'node:crypto'
import { basename, dirname, resolve } from 'node:path'
import { parseDocument } from 'yaml'
import { requireNoFault, variablesIn, withVariable } from './environment-file.ts'
import type { PlanBuilder } from './plan-builder.ts'
import { ServiceError } from './system.ts'
import { directivesOf, listOf, variablesOfUnit } from './unit-syntax.ts'

const listenFlag = '--web.listen-address'

/** @param token of a monitoring account. Without it, only an earlier set-up is updated. @throws ServiceError */
export function planMonitoring(builder: PlanBuilder, token: string | undefined): void {
  const { layout, files, hasPrometheus } = builder.server
  if (token === undefined && !(hasPrometheus && files.has(layout.prometheus.token))) return
  if (!hasPrometheus)
    throw new ServiceError(
      'Prometheus is not installed; on Debian or Ubuntu, run "apt-get install prometheus"',
    )
  const stepCount = builder.steps.length
  planAlerts(builder)
  if (token !== undefined) {
    planScraping(builder, token)
    planListening(builder)
  }
  warnIfExposed(builder, { isPlanned: token !== undefined })
  if (builder.steps.length > stepCount) builder.run('systemctl', 'restart', 'prometheus.service')
}

function planAlerts(builder: PlanBuilder): void {
  const { layout, files, shipped } = builder.server
  const { alerts } = layout.prometheus
  const checksumOf = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 16)
  const lastLineOf = (text: string) =>
    `# "diseq service install" updates this file unless it is edited: ${checksumOf(text)}\n`
  const rules = shipped['prometheus/alerts.yml'] ?? ''
  const old = files.get(alerts) ?? rules
  const oldRules = old.replace(/[^\n]*\n$/, '')
  if (old === rules || old === oldRules + lastLineOf(oldRules))
    builder.write(alerts, rules + lastLineOf(rules))
  else
    builder.notes.push(
      `Warning: ${alerts} has your own changes, so it lacks this release's rules. Move your rules to another file, delete this one, and repeat this command.`,
    )
}

function planScraping(builder: PlanBuilder, token: string): void {
  const { layout, files, shipped, prometheusPackage } = builder.server
  const { prometheus } = layout
  const config = files.get(prometheus.config) ?? ''
  const { scrape_configs: jobs, rule_files: rules } =
    parseDocument(config, { logLevel: 'silent' }).toJS() ?? {}
  if (!(Array.isArray(jobs) && jobs.some((job) => job?.job_name === 'diseq'))) {
    if (
      config.trim() !== '' &&
      createHash('md5').update(config).digest('hex') !== prometheusPackage.configMd5
    )
      throw new ServiceError(
        `${prometheus.config} has your own settings; add the job and the rule file of the package's config/prometheus/local.yml to it, and repeat this command`,
      )
    builder.write(prometheus.config, shipped['prometheus/local.yml'] ?? '', { isKept: true })
  } else if (!(Array.isArray(rules) && rules.some((entry) => namesAlerts(String(entry)))))
    builder.notes.push(
      `Warning: no alert can fire until you add ${prometheus.alerts} to rule_files in ${prometheus.config}.`,
    )
  // The token is also written to the settings directory, because backups include that directory, and not Prometheus's.
  builder.write(layout.monitorToken, `${token}\n`, { isSecret: true })
  builder.write(prometheus.token, `${token}\n`, { isSecret: true })
  builder.run('chown', 'prometheus', prometheus.token)
}

/** Whether an entry of `rule_files` matches DISEQ's rules. It is relative to prometheus.yml, and its file name may be a pattern. */
function namesAlerts(entry: string): boolean {
  const path = resolve('/etc/prometheus', entry)
  const pattern = basename(path)
    .replace(/[^\w*?-]/g, '\\$&')
    .replaceAll('?', '.')
    .replaceAll('*', '.*')
  return dirname(path) === '/etc/prometheus' && new RegExp(`^${pattern}$`).test('alerts.yml')
}

/** Prometheus listens on every address by default, and would show a closed network's metrics to anyone. */
function planListening(builder: PlanBuilder): void {
  const { layout, files, prometheusPackage, arePrometheusFlagsSecret } = builder.server
  const { flags: path } = layout.prometheus
  const directives = directivesOf(prometheusPackage.unit)
  const [command] = listOf(directives, 'ExecStart')
  if (command?.includes(listenFlag)) return
  const environmentFiles = listOf(directives, 'EnvironmentFile').map((file) => file.replace(/^-/, ''))
  const at = environmentFiles.findLastIndex((file) => path.endsWith(file))
  if (command !== undefined && !(at >= 0 && /\s\$ARGS\b/.test(command)))
    throw new ServiceError(
      `prometheus.service does not take its flags from ${path}, so it would serve the node's metrics on every interface; add ${listenFlag}=127.0.0.1:9090 to its ExecStart=, and repeat this command`,
    )
  for (const later of environmentFiles.slice(at + 1))
    builder.notes.push(
      `Warning: if ${later} sets ARGS, add ${listenFlag}=127.0.0.1:9090 there. Otherwise Prometheus serves the node's metrics on every interface.`,
    )
  const flags = files.get(path) ?? ''
  requireNoFault(path, flags)
  // A new line would override flags that are set elsewhere, and a lost retention makes Prometheus delete its data.
  const isElsewhere = at > 0 || 'ARGS' in variablesOfUnit(directives)
  const { ARGS = isElsewhere ? undefined : '' } = variablesIn(flags)
  if (ARGS === undefined)
    throw new ServiceError(
      `${path} does not set ARGS; move Prometheus's flags there, and repeat this command`,
    )
  if (ARGS.includes(listenFlag)) return
  const args = `${ARGS.replace(/\s*[\r\n]\s*/g, ' ')} ${listenFlag}=127.0.0.1:9090`.trim()
  builder.write(path, withVariable(flags, 'ARGS', args), arePrometheusFlagsSecret ? { isSecret: true } : {})
}

/** The operator may have chosen another address, or dropped the flag since. @param isPlanned a missing flag is added. */
function warnIfExposed({ server, notes }: PlanBuilder, { isPlanned }: { readonly isPlanned: boolean }): void {
  const { layout, files, prometheusPackage } = server
  const command = listOf(directivesOf(prometheusPackage.unit), 'ExecStart').join(' ')
  const flags = `${command} ${variablesIn(files.get(layout.prometheus.flags)).ARGS ?? ''}`
  const [, address] = new RegExp(`${listenFlag}[= ]+["']?([^\\s"']*)`).exec(flags) ?? []
  if (address === undefined ? !isPlanned : !/^(127\.[\d.]+|localhost|\[::1\]):/.test(address))
    notes.push(
      `Warning: Prometheus may show the node's metrics to other machines without a token. To prevent that, start it with ${listenFlag}=127.0.0.1:9090.`,
    )
}
