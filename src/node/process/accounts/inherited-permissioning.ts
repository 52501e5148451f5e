// Remembers that a follower is permissioned because its host is, so that it admits no outsider while it restarts, or while the
// host is offline (protocol C14).
import { rm } from 'node:fs/promises'
import type { Settings } from '../../../state/home/config.ts'
import { mayInheritPermissioning } from '../../../state/home/guard-rules.ts'
import { isThere } from '../../../state/home/text.ts'
import type { NetworkOptions } from '../../network/index.ts'
import type { Log } from '../../replica/ports.ts'
import { replaceFile } from '../../../state/storage/whole-file.ts'

export function inheritedPermissioning(
  path: string,
  settings: Settings,
  log: Pick<Log, 'warn'>,
): NetworkOptions['inheritance'] {
  if (!mayInheritPermissioning(settings)) return undefined
  // In order, so that a slow deletion cannot undo a later write.
  let saving = Promise.resolve()
  return {
    saved: isThere(path),
    save: (isInherited) => {
      saving = saving
        .then(() => (isInherited ? replaceFile(path, new Uint8Array()) : rm(path, { force: true })))
        .catch((error: unknown) => log.warn({ error }, 'cannot record whether the host is permissioned'))
    },
  }
}
