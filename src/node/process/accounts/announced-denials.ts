// Keeps the denials that validators have announced, so that a key that they deny gets no access while this node restarts.
import { readDenials } from '../../../state/home/denials-file.ts'
import type { AnnouncedDenial, NetworkOptions } from '../../network/index.ts'
import type { Log } from '../../replica/ports.ts'
import { replaceFile } from '../../../state/storage/whole-file.ts'

export function announcedDenials(
  path: string,
  log: Pick<Log, 'warn'>,
): NonNullable<NetworkOptions['announcements']> {
  return {
    saved: readDenials<AnnouncedDenial>(path),
    save: (announcements) =>
      void replaceFile(path, Buffer.from(`${JSON.stringify(announcements)}\n`)).catch((error: unknown) =>
        log.warn({ error }, 'cannot save the denials that validators have announced'),
      ),
  }
}
