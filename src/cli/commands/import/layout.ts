// How a file becomes rows. The layout is certain from the file's name, or the user states it, or the state records it.
import { extname } from 'node:path'
import { UsageError } from '../../errors.ts'

export const formats = ['csv', 'tsv', 'json', 'jsonl', 'lines'] as const
export type Format = (typeof formats)[number]

export interface Layout {
  readonly format: Format
  /** For a table. By default a tab for TSV, and for CSV the one that the first row has. */
  readonly delimiter?: string | undefined
  /** The first row is the header, whatever it looks like. */
  readonly header?: true | undefined
  /** The names of the columns of a table that has no header. */
  readonly columns?: readonly string[] | undefined
  /** A name of `TextDecoder`, for a file without a byte order mark. By default UTF-8. */
  readonly encoding?: string | undefined
  /** Nobody has said whether this TSV quotes its cells, so a row for which that matters is refused. */
  readonly isQuotingUnknown?: true | undefined
}

export type LayoutOptions = Partial<Omit<Layout, 'isQuotingUnknown'>>

const formatOfExtension: Readonly<Record<string, Format>> = {
  '.csv': 'csv',
  '.tsv': 'tsv',
  '.json': 'json',
  '.jsonl': 'jsonl',
  '.ndjson': 'jsonl',
  '.txt': 'lines',
}

const namedFormatOf = (path: string) => formatOfExtension[extname(path).toLowerCase()]

export const isTable = ({ format }: Layout) => format === 'csv' || format === 'tsv'

/** The layout of a new import. @throws UsageError if the name and the options leave the format open. */
export function newLayout(path: string, options: LayoutOptions): Layout {
  const { delimiter, header, columns, encoding } = options
  const named = namedFormatOf(path)
  const delimited = delimiter === '\t' && named !== 'csv' ? 'tsv' : 'csv'
  const format = options.format ?? (delimiter === undefined ? named : delimited)
  if (format === undefined)
    throw new UsageError(
      `${path}: the name does not show the format; pass --format csv, --format tsv (tabs, without quoting), --format json (an array), --format jsonl or --format lines`,
    )
  const isQuotingUnknown = (format === 'tsv' && options.format === undefined) || undefined
  return checked({ format, delimiter, header, columns, encoding, isQuotingUnknown })
}

/** The layout of a later run. The delimiter and the encoding may change, because the file may have been saved again, and
 *  the state's digest shows whether its rows are still the same. @throws UsageError if an option contradicts the state. */
export function resumedLayout(recorded: Layout, options: LayoutOptions, statePath: string): Layout {
  const { format = recorded.format, delimiter = recorded.delimiter, encoding = recorded.encoding } = options
  const { columns } = recorded
  const mayChangeFormat = recorded.isQuotingUnknown === true && format === 'csv'
  const hasOtherColumns = options.columns !== undefined && options.columns.join() !== columns?.join()
  const other = [
    format !== recorded.format && !mayChangeFormat && `with --format ${recorded.format}`,
    (hasOtherColumns || (options.header === true && columns !== undefined)) &&
      (columns === undefined ? 'without --columns' : `with --columns ${JSON.stringify(columns.join())}`),
  ].find(Boolean)
  if (other !== undefined)
    throw new UsageError(`${statePath} records an import ${other}; use the same options to continue it`)
  const isQuotingUnknown = options.format === undefined ? recorded.isQuotingUnknown : undefined
  const header = options.header ?? recorded.header
  return checked({ format, delimiter, header, columns, encoding, isQuotingUnknown })
}

/** What the state records of a layout whose first rows have passed their checks. Appended rows cannot reopen those. */
export function settled(layout: Layout): Layout {
  return isTable(layout) && layout.columns === undefined ? { ...layout, header: true } : layout
}

/** How release 0.10.0, whose states record no layout, read a file with these options. */
export function unrecordedLayout(path: string, options: LayoutOptions): Layout {
  const named = namedFormatOf(path) ?? 'lines'
  const implied = options.delimiter !== undefined || named === 'tsv' ? 'csv' : named
  return settled({ format: options.format ?? implied })
}

function checked(layout: Layout): Layout {
  const misplaced = (['delimiter', 'header', 'columns'] as const).find((name) => layout[name] !== undefined)
  if (misplaced !== undefined && !isTable(layout))
    throw new UsageError(`--${misplaced} requires --format csv or --format tsv`)
  return layout
}
