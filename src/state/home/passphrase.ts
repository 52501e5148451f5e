// Obtains the passphrase for encrypted keys from a file, an environment variable or a terminal prompt.
import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readSync, writeSync } from 'node:fs'
import { HomeError } from './home-error.ts'
import { readTextFile, withHomeFolder } from './text.ts'

export const passphraseNames = ['DISEQ_PASSPHRASE_FILE', 'DISEQ_PASSPHRASE'] as const

type Environment = Readonly<Record<string, string | undefined>>

/** Blocks on a terminal prompt if no passphrase is configured.
 *  @param purpose shown in the prompt. @throws HomeError 'missing' if there is no passphrase and no terminal. */
export function readPassphrase(purpose: string, env: Environment = process.env): string {
  return readPassphrases(purpose, env)[0]
}

/** Like `readPassphrase`, but returns the forms to try: the passphrase, and then its untrimmed form if that differs.
 *  Earlier releases did not strip a trailing carriage return, or a newline in the variable, so keys may be encrypted
 *  with that form. */
export function readPassphrases(
  purpose: string,
  env: Environment = process.env,
): readonly [string, ...string[]] {
  const path = withHomeFolder(env.DISEQ_PASSPHRASE_FILE ?? '')
  const earlier = path === '' ? (env.DISEQ_PASSPHRASE ?? '') : readTextFile(path).replace(/\n+$/, '')
  // Strip the trailing newline that editors add to files and Kubernetes to variables.
  const given = earlier.replace(/[\r\n]+$/, '')
  const passphrase = given === '' && path === '' ? askAtTerminal(purpose) : given
  if (passphrase !== undefined && passphrase !== '')
    return given === earlier ? [passphrase] : [passphrase, earlier]
  const remedy = 'set DISEQ_PASSPHRASE_FILE to a file that contains it, or run in a terminal'
  throw new HomeError('missing', `${path === '' ? purpose : path}: a passphrase is required; ${remedy}`)
}

/** Like `readPassphrase`, for encrypting keys. Prompts twice, because a typo would lose the keys.
 *  @param keys their directory, shown in the prompt. @throws HomeError also if the two entries differ. */
export function readNewPassphrase(keys: string): string {
  const [first, second] = [readPassphrase(keys), readPassphrase(`${keys}, again`)]
  if (first !== second)
    throw new HomeError('wrong-config', 'the passphrases do not match; nothing was changed')
  return first
}

/** Returns undefined if there is no terminal. */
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
