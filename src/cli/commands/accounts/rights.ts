// Keeps an edit of an account to the rights that it names, and describes the rights that result.
import { grants, messagesPerDayOf, type Terms } from '../../../state/accounts/index.ts'
import { UsageError } from '../../errors.ts'
import { formatText, shellWord } from '../../format.ts'
import type { FieldChanges } from './entry-edits.ts'

/** The fields depend on each other: a quota opens the namespaces for writing, and `read: all` ignores them.
 *  @throws UsageError if the changes would grant more than they say. */
export function requireNamedRights(name: string, changes: FieldChanges, before: Terms, after: Terms): void {
  const { namespaces } = after
  // `add` grants NAME/* by default, so a suspended account gets that back. Other namespaces may have been named for reading.
  const isConfined = namespaces?.every((pattern) => pattern.startsWith(`${name}/`)) === true
  const gainsWrites = !grants(before, 'write') && grants(after, 'write') && name !== 'anonymousPeers'
  if (gainsWrites && changes.namespaces === undefined && !isConfined) {
    const same = namespaces?.map((pattern) => `--namespace ${shellWord(pattern)}`).join(' ')
    throw new UsageError(
      formatText(
        `nothing was changed, because ${name} may not write so far, and a quota would let it write to ${namespacesText(namespaces)}; say where it may write, with ${same ?? '--namespace or --all-namespaces'}`,
      ),
    )
  }
  if (changes.namespaces && changes.read === undefined && after.read === 'all')
    throw new UsageError(
      `nothing was changed, because ${name} would still read every namespace; add --read own to confine it, or --read all`,
    )
}

/** The size of the messages for which a quota's rate is given. */
const exampleBytes = 200
const secondsPerDay = 86_400

/** Such as `It may read acme/*, and write 1,000 bytes/day to acme/*.`, followed by the rate that this quota sustains. */
export function rightsText(name: string, terms: Terms): string {
  const { read = 'none', namespaces, bytesPerDay, monitor } = terms
  const quota = bytesPerDay === undefined ? 'without limit' : `${bytesPerDay.toLocaleString('en')} bytes/day`
  const writes = grants(terms, 'write') ? `write ${quota} to ${namespacesText(namespaces)}` : 'write nothing'
  if (name === 'anonymousPeers') return `It may ${writes}.`
  const readable = { none: 'no messages', own: namespacesText(namespaces), all: 'everything' }[read]
  const metrics = monitor === 'on' && read !== 'all' ? 'metrics and ' : ''
  const rate = bytesPerDay === undefined || bytesPerDay === 0 ? '' : ` ${sustainedText(bytesPerDay)}`
  return formatText(`It may read ${metrics}${readable}, and ${writes}.${rate}`)
}

/** A quota in bytes looks far larger than it is, because a message that is sent alone also pays for its block. */
function sustainedText(bytesPerDay: number): string {
  const { alone, inLists } = messagesPerDayOf(bytesPerDay, exampleBytes)
  const [unit, perDay] = alone < secondsPerDay ? ['day', 1] : ['s', secondsPerDay]
  const text = (count: number) =>
    (count / perDay).toLocaleString('en', { maximumSignificantDigits: 2, roundingMode: 'floor' })
  return `With up to four validators, that sustains ${text(alone)} single messages/${unit} of ${exampleBytes} bytes, or up to ${text(inLists)} if they share blocks, as in long lists.`
}

/** Quotes a name that would look like several. */
export function patternText(pattern: string): string {
  return /[\s,"]|^all$/.test(pattern) ? JSON.stringify(pattern) : pattern
}

function namespacesText(namespaces: readonly string[] | undefined): string {
  return namespaces === undefined
    ? 'every namespace'
    : namespaces.map(patternText).join(' ') || 'no namespace'
}
