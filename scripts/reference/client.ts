// Makes docs/reference/client.md from the comments of the package's exports.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Declaration, declarationsOf, exportsOf, type Member } from './declarations.ts'
import { cell, notice } from './text.ts'

const rooms = [
  ['diseq/client', 'client', 'Submit messages and read the chain.'],
  ['diseq/light', 'client/consumer', 'Follow the chain without trusting any node.'],
  [
    'diseq/sealed',
    'client/sealed',
    'Seal messages until a deadline, and open them ([guide](../guides/sealed-messages.md)).',
  ],
  [
    'diseq/testing',
    'client/testing',
    'Start a temporary network for tests, in Node only ([guide](../guides/testing.md)).',
  ],
  ['diseq/tls', 'client/tls', 'Present a client certificate, in Node only.'],
  ['diseq/verify', 'proofs', 'Verify proofs offline.'],
] as const

/** Other types whose fields the page lists. */
const resultTypes = /^(FollowedBlock|BlockMessage|\w+Item|Cursor|Round|TestNetwork|ClientCertificate)$/

/** Methods of `Client` whose results are for a verifier or a contract. */
const rawMethods = /Promise<unknown>$|^(evidence|\w*[aA]ttest\w+)\(/

export function clientReference(): string {
  // Removes the padding that the formatter adds to the table.
  const choice = readFileSync(new URL('which-method.md', import.meta.url), 'utf8')
    .replace(/ {2,}/g, ' ')
    .replace(/-{4,}/g, '---')
  const sections = rooms.map(([name, folder, job]) => {
    const index = sourceOf(`${folder}/index.ts`)
    const all = folder === 'client/tls' ? declarationsOf(index) : exportsOf(index)
    const found = [...all.values()]
    const classes = found.filter(({ kind, name }) => kind === 'class' && !name.endsWith('Error'))
    // The other functions of light are those of verify.
    const functions = found.filter(
      ({ kind, name }) =>
        kind === 'function' &&
        (folder !== 'client/consumer' || ['consume', 'verifySelection'].includes(name)),
    )
    const results = found.filter(({ name }) => resultTypes.test(name))
    const options = found.filter(({ kind, name }) => kind === 'interface' && name.endsWith('Options'))
    return [
      `## ${name}\n\n${job}`,
      ...classes.map((declaration) => classText(declaration)),
      ...(functions.length === 0 ? [] : [table(['function', 'result'], functions)]),
      ...options.map(optionsText),
      ...results.map(resultText),
    ].join('\n\n')
  })
  const intro = `The package runs in Node and in browsers, and includes its types. Start with \`connect\`, as the [client guide](../guides/client-guide.md) does.
\`import … from 'diseq'\` also exports the parts below it: \`diseq/client\`, \`diseq/verify\` and \`consume\`.`
  return `${[notice, '# Client API reference', intro, connectText(), replicateText(), choice.trim(), ...sections].join('\n\n')}\n`
}

function connectText(): string {
  const all = exportsOf(sourceOf('client/connect/index.ts'))
  const named = (...names: string[]) => names.flatMap((name) => all.get(name) ?? [])
  return [
    '## connect',
    table(['function', 'result'], named('connect', 'readJson', 'messageToText', 'messageFromText')),
    ...named('Connection').map(
      ({ members }) => `### Connection\n\n${table(['member', 'description'], members)}`,
    ),
    ...named('ConnectOptions', 'CallLimits', 'SubmitOptions').map(optionsText),
    ...named('MessageInput', 'Sent', 'MessagePosition', 'Entry').map(resultText),
  ].join('\n\n')
}

function replicateText(): string {
  const all = exportsOf(sourceOf('client/sqlite/index.ts'))
  const named = (...names: string[]) => names.flatMap((name) => all.get(name) ?? [])
  return [
    '## replicate\n\nSee [A replicated application](../guides/replicated-application.md).',
    table(['function', 'result'], named('replicate', 'digestTables')),
    ...named('Replica').map(({ members }) => `### Replica\n\n${table(['member', 'description'], members)}`),
    ...named('ReplicateOptions', 'RequestOptions', 'OutcomesOptions').map(optionsText),
    ...named('ReplicaRequest', 'ReplicaStatus', 'Applied', 'Digest', 'Comparison').map(resultText),
  ].join('\n\n')
}

function classText({ name, comment, members: own }: Declaration): string {
  const reads = declarationsOf(sourceOf('client/reading/read-client.ts')).get('ReadClient')?.members ?? []
  const members = name === 'Client' ? [...own, ...reads] : own
  const intro = comment === '' ? '' : `${comment}\n\n`
  const raw = name === 'Client' ? members.filter(({ signature }) => rawMethods.test(signature)) : []
  const usual = members.filter((member) => !raw.includes(member))
  const text = `### ${name}\n\n${intro}${table([`\`new ${name}(options)\``, 'description'], usual)}`
  if (raw.length === 0) return text
  return `${text}\n\n#### Raw proofs\n\nThese methods verify nothing.\n\n${table(['method', 'description'], raw)}`
}

function optionsText({ name, base, members }: Declaration): string {
  if (base.startsWith('Partial<'))
    return `### ${name}\n\n${table(['option', 'description'], [...members, ...httpOptions()])}`
  const others = base === '' ? '' : `All of \`${base}\`, plus:\n\n`
  return `### ${name}\n\n${others}${table(['option', 'description'], members)}`
}

function resultText({ name, comment, base, members }: Declaration): string {
  const intro = [comment, base && `All of \`${base}\`, plus:`].filter(Boolean)
  return [`### ${name}`, ...intro, table(['field', 'description'], members)].join('\n\n')
}

/** Options that `ClientOptions` makes optional. */
function httpOptions(): Member[] {
  const { members = [] } = declarationsOf(sourceOf('client/transport/options.ts')).get('RequestOptions') ?? {}
  return members.map((member) => ({ ...member, signature: member.signature.replace(/\??:/, '?:') }))
}

function sourceOf(path: string): string {
  return fileURLToPath(new URL(`../../src/${path}`, import.meta.url))
}

function table(heads: readonly string[], rows: readonly Member[]): string {
  const lines = rows.map(({ signature, comment }) => `| \`${cell(signature)}\` | ${cell(comment)} |`)
  return [`| ${heads.join(' | ')} |`, '| --- | --- |', ...lines].join('\n')
}
