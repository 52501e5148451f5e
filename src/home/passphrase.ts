// The passphrase of encrypted keys: from a file, from a variable, or typed by somebody at the terminal.
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readSync, writeSync } from 'node:fs'
import { HomeError } from './home-error.ts'
import { readTextFile, withHomeFolder } from './text.ts'

export const passphraseNames = ['DISEQ_PASSPHRASE_FILE', 'DISEQ_PASSPHRASE'] as const

type Environment = Readonly<Record<string, string | undefined>>

/** Blocks until the passphrase is typed, if nothing else has it.
 *  @param purpose for the one who types it. @throws HomeError 'missing' if there is none and no terminal. */
export function readPassphrase(purpose: string, env: Environment = process.env): string {
  return readPassphrases(purpose, env)[0]
}

/** The same, and then as earlier releases read it, if that is different: they took a line end in the variable, and a carriage
 *  return, for a part of it, and encrypted keys with that. */
export function readPassphrases(
  purpose: string,
  env: Environment = process.env,
): readonly [string, ...string[]] {
  const path = withHomeFolder(env.DISEQ_PASSPHRASE_FILE ?? '')
  const earlier = path === '' ? (env.DISEQ_PASSPHRASE ?? '') : readTextFile(path).replace(/\n+$/, '')
  // Editors end a file with a line end, and Kubernetes a variable, which nobody types.
  const given = earlier.replace(/[\r\n]+$/, '')
  const passphrase = given === '' && path === '' ? askAtTerminal(purpose) : given
  if (passphrase !== undefined && passphrase !== '')
    return given === earlier ? [passphrase] : [passphrase, earlier]
  const remedy = 'set DISEQ_PASSPHRASE_FILE to a file that contains it, or run in a terminal'
  throw new HomeError('missing', `${path === '' ? purpose : path}: a passphrase is required; ${remedy}`)
}

/** As `readPassphrase`, for keys to encrypt. Asked for twice, because a slip would lose the keys.
 *  @param keys their folder, for the one who types it. @throws HomeError also if both differ. */
export function readNewPassphrase(keys: string): string {
  const [first, second] = [readPassphrase(keys), readPassphrase(`${keys}, again`)]
  if (first !== second)
    throw new HomeError('wrong-config', 'the passphrases do not match; nothing was changed')
  return first
}

/** Undefined where there is no terminal. */
function askAtTerminal(purpose: string): string | undefined {
  let terminal: number
  try {
    terminal = openSync('/dev/tty', 'r+')
  } catch {
    return undefined
  }
  const echo = (setting: string) => execFileSync('stty', [setting], { stdio: [terminal, 'ignore', 'ignore'] })
  try {
    writeSync(terminal, `Passphrase (${purpose}): `)
    echo('-echo')
    return readLine(terminal)
  } finally {
    echo('echo')
    writeSync(terminal, '\n')
    closeSync(terminal)
  }
}

function readLine(file: number): string {
  const bytes: number[] = []
  const next = Buffer.alloc(1)
  while (readSync(file, next) === 1 && next[0] !== 0x0a) bytes.push(next[0] ?? 0)
  return Buffer.from(bytes).toString('utf8').replace(/\r$/, '')
}
