// If a command has printed nothing for ten seconds, reports once what it is waiting for.
import type { Command } from 'commander'
import { defaultNode } from './command.ts'
import { formatText } from './format.ts'
import type { Terminal } from './terminal.ts'

/** Leaves one second to query the node. */
const silenceMs = 9_000

export class Silence {
  /** A wrapper of the terminal, through which the command's input and output are observed. */
  readonly terminal: Terminal
  #timer: NodeJS.Timeout | undefined
  #isOver = false
  #isReading = false
  #progress: string | undefined

  constructor(terminal: Terminal) {
    const tracked = (write: (line: string) => void) => (line: string) => {
      this.end()
      write(line)
    }
    this.terminal = {
      ...terminal,
      print: tracked(terminal.print),
      note: tracked(terminal.note),
      progress: (line) => {
        this.#progress = line
        terminal.progress(line)
      },
      input: () => this.#read(terminal.input()),
    }
  }

  /** Call before the command runs. */
  watch(command: Command, afterMs = silenceMs): void {
    this.#timer = setTimeout(async () => {
      const line = await this.#reasonOf(command)
      if (line !== undefined && !this.#isOver) this.terminal.note(formatText(line))
    }, afterMs)
    this.#timer.unref()
  }

  end(): void {
    this.#isOver = true
    clearTimeout(this.#timer)
  }

  async *#read(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.#isReading = true
    for await (const chunk of input) {
      this.#isReading = false
      yield chunk
      this.#isReading = true
    }
    this.#isReading = false
  }

  async #reasonOf(command: Command): Promise<string | undefined> {
    if (this.#isReading) return 'Waiting for standard input; press Ctrl-D to end it.'
    if (this.#progress !== undefined) return `Still working: ${this.#progress}`
    const node = this.#nodeOf(command)
    if (node === undefined) return undefined
    const { describeState } = await import('./unready-notes.ts')
    const what = command.name() === 'follow' ? `messages from ${node}` : node
    return `Waiting for ${what}: ${await describeState(node)}`
  }

  /** The first node that the command queries. */
  #nodeOf(command: Command): string | undefined {
    if (!command.options.some(({ flags }) => flags === '--node <url>')) return undefined
    const { node } = command.opts<{ readonly node?: string | readonly string[] }>()
    const hasDefault = ['send', 'import', 'follow'].includes(command.name())
    const fallback = hasDefault ? defaultNode(this.terminal.env) : undefined
    return typeof node === 'string' ? node : (node?.[0] ?? fallback)
  }
}
