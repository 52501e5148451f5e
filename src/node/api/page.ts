// Loads the explorer's static files once and precompresses them. The build generates them from src/explorer.
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'

export interface PageFile {
  readonly contentType: string
  readonly bytes: Buffer
  readonly gzipped: Buffer
  readonly tag: string
}

/** URL paths and the built files that they serve. */
const files: readonly (readonly [path: string, file: string, contentType: string])[] = [
  ['/', 'index.html', 'text/html; charset=utf-8'],
  ['/page/app.js', 'app.js', 'text/javascript; charset=utf-8'],
  ['/page/checker.js', 'checker.js', 'text/javascript; charset=utf-8'],
  ['/page/style.css', 'style.css', 'text/css; charset=utf-8'],
]

/** Content Security Policy: no resources from other origins, and no inline code except the scripts of `html`. Only
 *  connections may be cross-origin, so that the explorer can query other nodes that the user enters. */
export function policyOf(html: string): string {
  const hashes = [...html.matchAll(/<script>(.*?)<\/script>/gs)].map(
    ([, script = '']) => ` 'sha256-${createHash('sha256').update(script).digest('base64')}'`,
  )
  return [
    "default-src 'none'",
    `script-src 'self'${hashes.join('')}`,
    "worker-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    'connect-src http: https:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ')
}

/** Returns the files by URL path; undefined if the explorer was not built. */
export function readPage(folder: string): ReadonlyMap<string, PageFile> | undefined {
  if (!files.every(([, file]) => existsSync(join(folder, file)))) return undefined
  return new Map(
    files.map(([path, file, contentType]) => {
      const bytes = readFileSync(join(folder, file))
      const tag = createHash('sha256').update(bytes).digest('hex').slice(0, 32)
      return [path, { contentType, bytes, gzipped: gzipSync(bytes, { level: 9 }), tag }]
    }),
  )
}
