// Turns the bytes of a file into rows, each of which becomes one message.
import { extname } from 'node:path'
import { UsageError } from '../../errors.ts'
import { type Line, linesOf, messageLinesOf } from '../../text-lines.ts'
import { csvRowsOf } from './csv-rows.ts'

export const formats = ['lines', 'jsonl', 'csv'] as const
export type Format = (typeof formats)[number]

interface Layout {
  readonly format: Format
  /** For CSV. By default, the one that the header has. */
  readonly delimiter?: string | undefined
}

const formatOfExtension: Readonly<Record<string, Format>> = {
  '.csv': 'csv',
  '.tsv': 'csv',
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
}

/** @throws UsageError if the name leaves the format open. */
export function formatOf(path: string): Format {
  const extension = extname(path).toLowerCase()
  if (extension === '.json')
    throw new UsageError(
      `${path}: pass --format jsonl if each line is a row; convert an array with "jq -c '.[]'" first`,
    )
  return formatOfExtension[extension] ?? 'lines'
}

/** Yields each row's text, with the line on which it starts. @throws UsageError that names the line. */
export async function* rowsOf(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  { format, delimiter }: Layout,
): AsyncGenerator<Line> {
  if (format === 'csv') yield* csvRowsOf(bytes, path, delimiter)
  else if (format === 'lines') for await (const lines of messageLinesOf(bytes, path)) yield* lines
  else
    for await (const lines of linesOf(bytes, path))
      for (const { text, line } of lines) {
        const json = text.trim()
        if (json === '') continue
        requireJson(json, `${path}, line ${line}`)
        // Parsing and writing it again would round large numbers.
        yield { text: json, line }
      }
}

function requireJson(text: string, location: string): void {
  try {
    JSON.parse(text)
  } catch (error) {
    throw new UsageError(`${location}: expected one JSON value on each line (${(error as Error).message})`)
  }
}
