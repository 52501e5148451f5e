// Where a server keeps the files of its services.
import { dirname, join, normalize } from 'node:path'

export const units = {
  node: 'diseq.service',
  clock: 'diseq-clock.service',
  backup: 'diseq-backup.service',
  timer: 'diseq-backup.timer',
  changes: 'diseq-backup.path',
  configChanges: 'diseq-backup-config.path',
  guardChanges: 'diseq-backup-guards.path',
  denialChanges: 'diseq-backup-denials.path',
  accountChanges: 'diseq-backup-accounts.path',
} as const

export type Layout = ReturnType<typeof layoutOf>

export function layoutOf(root: string) {
  const at = (path: string) => join(root, path)
  const unit = (name: string) => at(`etc/systemd/system/${name}`)
  return {
    home: at('var/lib/diseq'),
    backupCopy: at('var/backups/diseq'),
    settings: at('etc/diseq'),
    nodeVariables: at('etc/diseq/diseq.env'),
    backupVariables: at('etc/diseq/backup.env'),
    password: at('etc/diseq/backup.password'),
    monitorToken: at('etc/diseq/prometheus.token'),
    profile: at('etc/profile.d/diseq.sh'),
    prometheus: {
      config: at('etc/prometheus/prometheus.yml'),
      alerts: at('etc/prometheus/alerts.yml'),
      token: at('etc/prometheus/diseq.token'),
      flags: at('etc/default/prometheus'),
    },
    unit,
    /** Drop-ins apply in the order of their names, so the `override.conf` of `systemctl edit` has the last word. */
    generated: (name: string) => `${unit(name)}.d/10-install.conf`,
    adopted: (name: string) => `${unit(name)}.d/20-adopted.conf`,
  }
}

/** The subdirectories of the settings directory that lead to a file, outermost first. */
export function subdirectoriesTo(path: string, layout: Layout): string[] {
  const parent = dirname(normalize(path))
  return parent.startsWith(`${layout.settings}/`) ? [...subdirectoriesTo(parent, layout), parent] : []
}
