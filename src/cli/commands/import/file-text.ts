// Decodes the file of an import, and names the files that people mistake for text.
import { isAscii, isUtf8 } from 'node:buffer'
import { encodingOf } from '../../../state/home/text.ts'
import { UsageError } from '../../errors.ts'

const saveAsCsv = 'save the sheet as "CSV UTF-8", and import that file'
const compressed = (tool: string) =>
  `compressed with ${tool}; decompress it with "${tool} -dc", and import the output`

/** By their first bytes, as Latin-1. */
const binaryKinds = {
  'PK\x03\x04': 'a ZIP archive; extract it with "unzip", and import the file that it contains',
  '7z\xbc\xaf': 'a 7-Zip archive; extract it with "7z x", and import the file that it contains',
  '\xd0\xcf\x11\xe0': `an old or encrypted workbook; ${saveAsCsv}`,
  '\x1f\x8b': compressed('gzip'),
  'BZh91AY&SY': compressed('bzip2'),
  '\xfd7zXZ': compressed('xz'),
  '\x28\xb5\x2f\xfd': compressed('zstd'),
}

/** Members of the ZIP archives that Excel, LibreOffice and Numbers write. */
const workbookMember = /\[Content_Types\]\.xml|xl\/work|opendocument\.spreadsheet|Document\.iwa/

/** @param start the file's first bytes. @throws UsageError for a workbook or a compressed file. */
export function refuseBinary(start: Uint8Array, path: string): void {
  const text = Buffer.from(start).toString('latin1')
  const [mark, kind] = Object.entries(binaryKinds).find(([each]) => text.startsWith(each)) ?? []
  if (mark?.startsWith('PK') && (workbookMember.test(text) || /\.(xls.|ods|numbers)$/i.test(path)))
    throw new UsageError(`${path} is a workbook; ${saveAsCsv}`)
  if (kind !== undefined) throw new UsageError(`${path} is ${kind}`)
}

/** One reading of a file, as UTF-8 in pieces that end with a whole character. */
export class FileText implements AsyncIterable<Uint8Array> {
  readonly path: string
  /** Known at the end: the last line, if it has no line feed. */
  openLine: number | undefined
  /** Known at the end: why that line cannot be whole, if it stops within a character or a CRLF. */
  cut: 'character' | 'line end' | undefined
  readonly #bytes: AsyncIterable<Uint8Array>
  readonly #encoding: string
  #line = 1

  /** @param encoding applies unless the file has a byte order mark. */
  constructor(bytes: AsyncIterable<Uint8Array>, path: string, encoding = 'utf-8') {
    this.#bytes = bytes
    this.path = path
    this.#encoding = encoding
  }

  /** @throws UsageError that names the first line that is not in the encoding. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    let decoder: InstanceType<typeof TextDecoder> | undefined
    let last = '\n'
    for await (const chunk of withWholeMark(this.#bytes)) {
      const encoding = decoder?.encoding ?? markedEncodingOf(chunk) ?? this.#encoding
      // The readers drop the mark of UTF-8, wherever a line starts with one.
      decoder ??= new TextDecoder(encoding, { fatal: true, ignoreBOM: encoding === 'utf-8' })
      const text = this.#decode(chunk, decoder)
      last = text.at(-1) ?? last
      yield Buffer.from(text)
    }
    if (last === '\r') this.cut = 'line end'
    try {
      decoder?.decode()
    } catch {
      this.cut = 'character'
      last = '\ufffd'
      yield Buffer.from(last)
    }
    if (last !== '\n') this.openLine = this.#line
  }

  /** Goes line by line, because a decoder does not say where it failed. */
  #decode(chunk: Uint8Array, decoder: InstanceType<typeof TextDecoder>): string {
    const { encoding } = decoder
    let text = ''
    for (let start = 0, end = 0; start < chunk.length; start = end) {
      end = chunk.indexOf(0x0a, start) + 1 || chunk.length
      const bytes = chunk.subarray(start, end)
      // Windows-1252 accepts any bytes, so it would silently garble the UTF-8 part of a mixed file.
      if (encoding === 'windows-1252' && !isAscii(bytes) && isUtf8(bytes))
        throw this.#refusal(
          'is UTF-8, not windows-1252; pass --encoding utf-8, or import each part of a mixed file separately',
        )
      let part: string
      try {
        part = decoder.decode(bytes, { stream: true })
      } catch {
        throw this.#refusal(
          encoding === 'utf-8' && !chunk.includes(0)
            ? 'is not UTF-8 text; save the file as UTF-8, or name its encoding: --encoding windows-1252 for Excel on Windows in Western Europe and the Americas'
            : `is not ${encoding.toUpperCase()} text; save the file as UTF-8`,
        )
      }
      if (part.includes('\n')) this.#line += 1
      text += part
    }
    return text
  }

  #refusal(problem: string): UsageError {
    return new UsageError(`${this.path}: line ${this.#line} ${problem}`)
  }
}

function markedEncodingOf(start: Uint8Array): string | undefined {
  if (start[0] === 0xef && start[1] === 0xbb && start[2] === 0xbf) return 'utf-8'
  return encodingOf(start) === 'UTF-8' ? undefined : encodingOf(start)
}

/** The same bytes, with a first chunk that is long enough for any byte order mark. */
async function* withWholeMark(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let start: Uint8Array | undefined = new Uint8Array()
  for await (const chunk of chunks) {
    const bytes: Uint8Array = start === undefined ? chunk : Buffer.concat([start, chunk])
    start = start !== undefined && bytes.length < 3 ? bytes : undefined
    if (start === undefined) yield bytes
  }
  if (start !== undefined) yield start
}
