// The shell commands and client code that are equivalent to a view's request.
import { escapeName } from '../../client/transport/names.ts'
import { toBase64 } from '../../client/index.ts'
import { namespacePaths, spansPath } from '../../client/json/paths.ts'
import { escapeControls } from '../../util/visible-text.ts'
import type { Route } from './routes.ts'

export interface Commands {
  readonly curl: string
  readonly diseq?: string | undefined
  readonly typescript: string
}

/** Commands that submit a message. */
export function sendCommands(
  { text, namespace }: { readonly text: string; readonly namespace: string },
  node: string,
): Commands {
  const of = namespace === '' ? {} : { namespace }
  const body = JSON.stringify([{ data: toBase64(new TextEncoder().encode(text)), ...of }])
  const flag = namespace === '' ? '' : ` --namespace ${quoted(namespace)}`
  // A leading dash would be parsed as an option.
  const last = text.startsWith('-') ? `-- ${quoted(text)}` : quoted(text)
  const message = `{ data: new TextEncoder().encode(${JSON.stringify(text)})${namespace === '' ? '' : `, namespace: ${JSON.stringify(namespace)}`} }`
  return {
    curl: `curl -s ${quoted(`${node}/v1/messages`)} -H 'content-type: application/json' -d ${quoted(body)}`,
    diseq: `diseq send --wait${flag} --node ${quoted(node)} ${last}`,
    typescript: programOf(node, `console.log(await client.send([${message}], { isFinalAwaited: true }))`),
  }
}

function programOf(node: string, line: string): string {
  return `import { Client } from 'diseq/client'\n\nconst client = new Client({ nodes: [${JSON.stringify(node)}] })\n${line}`
}

function commandsAt(node: string) {
  const cli = (rest: string): string => `diseq ${rest} --node ${quoted(node)}`
  return {
    cli,
    program: (line: string): string => programOf(node, line),
    get: (path: string): string => `curl -s ${quoted(`${node}${path}`)}`,
    // Anyone may have named the namespace, and a terminal acts on pasted control characters even between quotes.
    follow: (namespace: string, range: string): string | undefined =>
      escapeControls(namespace) === namespace
        ? cli(`follow --namespace ${quoted(escapeName(namespace))} ${range}`)
        : undefined,
  }
}

/** The blocks that a completeness proof covers. */
interface ProvenRange {
  readonly kind: 'namespace' | 'spans'
  readonly namespace: string
  readonly from: number
  readonly to: number
}

/** Commands that read exactly the blocks that the page has proved. */
export function completenessCommands({ kind, namespace, from, to }: ProvenRange, node: string): Commands {
  const { get, follow, program } = commandsAt(node)
  return {
    curl: get(
      kind === 'spans'
        ? spansPath(namespace, { from, to })
        : namespacePaths(namespace, { from, limit: to - from + 1 }).path,
    ),
    diseq: follow(namespace, `--from ${from} --to ${to}`),
    typescript: program(
      `const range = { namespace: ${JSON.stringify(escapeName(namespace))}, from: ${from}, to: ${to} }\nfor await (const block of client.stream(range)) console.log(block)`,
    ),
  }
}

/** Undefined for views whose address does not determine a single request. */
export function readCommands(route: Route, node: string): Commands | undefined {
  const { cli, get, follow, program } = commandsAt(node)
  switch (route.view) {
    case 'overview':
      return {
        curl: `curl -sN ${quoted(`${node}/v1/stream`)}`,
        diseq: cli('follow'),
        typescript: program(
          'for await (const block of client.stream()) console.log(block.height, block.messages)',
        ),
      }
    case 'block':
      return {
        curl: get(`/v1/blocks/${route.height}`),
        diseq: cli(`block ${route.height}`),
        typescript: program(`console.log(await client.block(${route.height}))`),
      }
    case 'message':
      return {
        curl: get(`/v1/messages/${route.id}/proof`),
        diseq: cli(`message ${route.id}`),
        typescript: program(`console.log(await client.message('${route.id}'))`),
      }
    case 'account':
      return {
        curl: get('/v1/usage'),
        diseq: cli('usage'),
        typescript: program('console.log(await client.usage())'),
      }
    case 'namespaces':
      return {
        curl: get('/v1/namespaces'),
        typescript: program('console.log(await client.namespaces())'),
      }
    case 'namespace':
      return {
        curl: get(
          `/v1/namespace-messages?namespace=${encodeURIComponent(route.namespace)}&order=desc${route.start === undefined ? '' : `&from=${encodeURIComponent(route.start)}`}`,
        ),
        diseq: follow(route.namespace, '--from 1 --to latest'),
        typescript: program(
          `for await (const message of client.read(${JSON.stringify(escapeName(route.namespace))})) console.log(message)`,
        ),
      }
    case 'pool':
      return {
        curl: get('/v1/pool'),
        diseq: cli('pool'),
        typescript: program('console.log(await client.pool(100))'),
      }
    default:
      return undefined
  }
}

/** Quotes text for a POSIX shell. */
function quoted(text: string): string {
  return /^[\w./:@%+=,-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
