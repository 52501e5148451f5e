// The part of an installation that lets the distribution's Prometheus scrape the node. It writes files of DISEQ's own, and
// edits none of the operator's.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { unitWord } from './drop-ins.ts'
import { type Installer, shippedFile } from './installer.ts'
import { statsOf, textOf } from './optional-files.ts'
import { userOf } from './ownership.ts'
import { ServiceError } from './system.ts'
import { settingsOfUnit } from './unit-settings.ts'

const prometheusUnit = 'prometheus.service'
const tokenName = 'diseq.token'

/** @param readToken returns a monitoring account's token. Without it, only an earlier set-up is updated.
 *  @throws ServiceError */
export async function installMonitoring(
  installer: Installer,
  readToken: (() => string) | undefined,
): Promise<void> {
  const { system, layout } = installer
  // Release 0.9.0 put its files beside Prometheus's own, and named them in prometheus.yml.
  const isBeside = statsOf(join(layout.prometheus, tokenName)) !== undefined
  const directory = isBeside ? layout.prometheus : join(layout.prometheus, 'diseq')
  const tokenFile = join(directory, tokenName)
  const token = readToken?.()
  if (token === undefined && statsOf(tokenFile) === undefined) return
  if ((await userOf(system, 'prometheus')).ids === undefined) {
    if (token === undefined) return
    throw new ServiceError(
      'Prometheus is not installed; on Debian or Ubuntu, run "apt-get install prometheus"',
    )
  }
  const changes = [await writeAlerts(installer, join(directory, 'alerts.yml'))]
  if (token !== undefined) {
    // Backups hold the settings directory, and not Prometheus's.
    await installer.write(layout.monitorToken, `${token}\n`, { isSecret: true })
    changes.push(await installer.write(tokenFile, `${token}\n`, { isSecret: true }))
    await installer.run('chown', 'prometheus', tokenFile)
    if (!isBeside) await installer.run('chmod', '755', directory)
  }
  const isNamed = isBeside || textOf(join(layout.prometheus, 'prometheus.yml'))?.includes(tokenName)
  if (!isNamed) changes.push(await switchConfig(installer, directory, { isAsked: token !== undefined }))
  if (!changes.includes(true)) return
  await installer.run('systemctl', 'daemon-reload')
  await installer.run('systemctl', 'restart', prometheusUnit)
}

async function writeAlerts(installer: Installer, path: string): Promise<boolean> {
  const checksumOf = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 16)
  const stamped = (text: string) =>
    `${text}# "diseq service install" updates this file unless it is edited: ${checksumOf(text)}\n`
  const rules = shippedFile('prometheus/alerts.yml')
  const old = textOf(path) ?? rules
  if (old === rules || old === stamped(old.replace(/[^\n]*\n$/, '')))
    return installer.write(path, stamped(rules))
  installer.notes.push(
    `Warning: ${path} has your own changes, so it lacks this release's rules. Move your rules to another file, delete this one, and repeat this command.`,
  )
  return false
}

/** Has a Prometheus that nobody has configured read DISEQ's configuration. It then listens on loopback, because it would show
 *  a closed network's metrics to anyone. @returns whether anything changes. @throws ServiceError */
async function switchConfig(
  installer: Installer,
  directory: string,
  { isAsked }: { readonly isAsked: boolean },
): Promise<boolean> {
  const { system, layout } = installer
  const config = join(directory, 'prometheus.yml')
  if (statsOf(layout.generated(prometheusUnit)) === undefined) {
    if (!isAsked) return false
    const edits = await system.run(['dpkg', '--verify', 'prometheus'])
    const { paths } = await settingsOfUnit(system, prometheusUnit)
    const isConfigured =
      edits.code !== 0 ||
      edits.out.includes('/etc/prometheus/prometheus.yml') ||
      /^[^#\n]*--(config\.file|web\.listen-address)/m.test(textOf(layout.prometheusFlags) ?? '') ||
      paths.some((path) => path.startsWith('/etc/') && /^\s*ExecStart/m.test(textOf(path) ?? ''))
    if (isConfigured)
      throw new ServiceError(
        `Prometheus has your own settings; add a job with the token ${join(directory, tokenName)} and the rule file ${join(directory, 'alerts.yml')} to ${join(layout.prometheus, 'prometheus.yml')}, as docs/run/service.md shows, and run "systemctl restart prometheus"`,
      )
  }
  // It is written once, because the operator adds an Alertmanager to it.
  const isNew =
    statsOf(config) === undefined && (await installer.write(config, shippedFile('prometheus/local.yml')))
  const command = `/usr/bin/prometheus ${unitWord(`--config.file=${config}`)} --web.listen-address=127.0.0.1:9090 $ARGS`
  return (
    (await installer.writeDropIn(prometheusUnit, ['[Service]', 'ExecStart=', `ExecStart=${command}`])) ||
    isNew
  )
}
