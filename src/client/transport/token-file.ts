// The format of a token file: one token, or a line `URL TOKEN` for each node.
import type { Decoded } from '../../core/codec/index.ts'
import { plainValue } from '../../util/plain-value.ts'
import { prefixOf } from './credentials.ts'

/** Tokens by URL prefix. A token on a line of its own has the empty prefix. A failure's reason follows the file's name
 *  without a space, and never quotes the file. */
export function parseTokenFile(text: string): Decoded<ReadonlyMap<string, string>> {
  const tokens = new Map<string, string>()
  for (const [at, line] of text.split(/\r\n?|\n/).entries()) {
    const words = line
      .replace(/(^|\s)#.*/, '')
      // Also accept the line of an environment file, `DISEQ_TOKEN=…`.
      .replace(/(^|\s)(?:export\s+)?DISEQ_TOKEN=/, '$1')
      .match(/\S+/g)
      ?.map(plainValue)
    if (words === undefined) continue
    const [token = '', url, excess] = words.reverse()
    const wrong = (cause: string) => ({ ok: false, reason: `, line ${at + 1}: ${cause}` }) as const
    if (
      excess !== undefined ||
      isUrl(token) ||
      /^DISEQ_[A-Z_]+=/.test(token) ||
      (url !== undefined && !isUrl(url))
    )
      return wrong('expected a URL such as http://127.0.0.1:8080, then its token')
    if (/[^!-~]/.test(token)) return wrong('the token contains whitespace or non-ASCII text')
    const prefix = url === undefined ? '' : prefixOf(url)
    if ((tokens.get(prefix) ?? token) !== token) return wrong('a second token for the same node')
    tokens.set(prefix, token)
  }
  return tokens.size === 0 ? { ok: false, reason: ': contains no token' } : { ok: true, value: tokens }
}

function isUrl(text: string): boolean {
  return /^https?:\/\//i.test(text) && URL.canParse(text)
}
