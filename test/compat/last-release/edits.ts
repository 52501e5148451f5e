// Replacements in the files of the last release, which take the changelog's upgrade steps.

/** `from` must occur exactly once in the file. */
export interface Edit {
  readonly file: string
  readonly from: string
  readonly to: string
}

export const append = (file: string, from: string, more: string): Edit => ({ file, from, to: from + more })
export const prepend = (file: string, from: string, more: string): Edit => ({ file, from, to: more + from })

/** Inserts lines before the one that starts with `from`, with its indentation. */
export function before(file: string, from: string, ...lines: string[]): Edit {
  const indent = /^ */.exec(from)?.[0]
  return prepend(file, from, lines.map((line) => `${indent}${line}\n`).join(''))
}

/** A command for a guide, which checks that an unchanged program names the upgrade step. */
export function failsWith(command: string, error: string): string {
  return `(${command} || true) 2>&1 | grep '${error}'`
}
