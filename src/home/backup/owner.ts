// Who owns a home, so that root can act as the user who runs the node, and restore the home for that user.
import { lchownSync, lstatSync, readFileSync, statSync } from 'node:fs'
import { exists } from '../../storage/whole-file.ts'
import { homePaths } from '../home-paths.ts'

export interface Owner {
  readonly uid: number
  readonly gid: number
  /** A system user has other numbers on another machine. A container's user may have no name. */
  readonly name?: string
}

function users(): Owner[] {
  const lines = exists('/etc/passwd') ? readFileSync('/etc/passwd', 'utf8').split('\n') : []
  return lines
    .map((line) => line.split(':'))
    .map(([name = '', , uid, gid]) => ({ name, uid: Number(uid), gid: Number(gid) }))
}

export function ownerOf(home: string): Owner {
  const { keys } = homePaths(home)
  // Mounted secrets may belong to root, and so may a volume's top directory. A symlink's target comes last, because
  // its own user or the home's has chosen it.
  const owners = [
    ...(exists(keys) ? [lstatSync(keys)] : []),
    ...[home, keys].filter(exists).map((path) => statSync(path)),
  ]
  const { uid = 0, gid = 0 } = owners.find((each) => each.uid !== 0) ?? {}
  return users().find((user) => user.uid === uid) ?? { uid, gid }
}

/** To whom root gives a restored home: its present owner, or if that is root, its former one. Undefined if the files
 *  stay with the user who runs the command. */
export function nextOwnerOf(home: string, former: Owner | undefined): Owner | undefined {
  if (process.geteuid?.() !== 0) return undefined
  const here =
    former && (users().find(({ name }) => name === former.name) ?? { uid: former.uid, gid: former.gid })
  return [ownerOf(home), here].find((owner) => owner !== undefined && owner.uid !== 0)
}

/** Does nothing while root works as the owner, whose files are its own already. */
export function give(path: string, owner: Owner | undefined): void {
  if (owner !== undefined && process.geteuid?.() === 0) lchownSync(path, owner.uid, owner.gid)
}
