// Where a server keeps the files of its services.
import { join } from 'node:path'

export const serviceUser = 'diseq'

export const units = {
  node: 'diseq.service',
  clock: 'diseq-clock.service',
  backup: 'diseq-backup.service',
  timer: 'diseq-backup.timer',
  changes: 'diseq-changes.service',
  changesTimer: 'diseq-changes.timer',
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
    prometheus: at('etc/prometheus'),
    prometheusFlags: at('etc/default/prometheus'),
    unit,
    /** Drop-ins apply in the order of their names, so the `override.conf` of `systemctl edit` has the last word. */
    generated: (name: string) => `${unit(name)}.d/10-install.conf`,
  }
}

/** Whether the node's sandbox (`ProtectHome=` and `PrivateTmp=`) hides this path. */
export function isHidden(path: string): boolean {
  return /^\/(home|root|run\/user|tmp|var\/tmp)(\/|$)/.test(path)
}

export function isInside(path: string, directory: string): boolean {
  return `${path}/`.startsWith(`${directory}/`)
}
