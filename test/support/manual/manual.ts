// People who follow the manual: each page is read as a list of steps, and each step is taken on the machine of the person
// whom the page names. They send each other the JSON files that they make, as the manual says.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { MessageState } from '../../../src/client/index.ts'
import { freePorts } from '../free-ports.ts'
import { NodeHttp } from '../node-http.ts'
import { tempDir, type TestScope } from '../scope.ts'
import { waitFor } from '../wait.ts'
import type { Hosts } from './hosts.ts'
import { Machine, portsOfMachine } from './machine.ts'
import { type Step, stepsOf } from './steps.ts'
import { installTools } from './tools.ts'

export interface Readers {
  /** Names of the people who are there, in the order of the addresses 192.0.2.1, 192.0.2.2 … The first one also takes
   *  the steps for which a page names nobody. Steps of others are left out. */
  readonly people: readonly string[]
  /** A module that each `diseq` imports first. */
  readonly preload?: URL
  /** With a host for each person. By default, all share this machine's network. */
  readonly hosts?: Hosts
}

/** Differences between a page's story and that of its readers. */
export interface Reading {
  /** Words of the page, such as names, and what the readers take in their place. */
  readonly words?: Readonly<Record<string, string>>
  /** Lines of output that are not compared, because the page shows them for its own number of people. */
  readonly otherLines?: RegExp
}

export class Manual {
  readonly #machines = new Map<string, Machine>()
  readonly #away = new Set<string>()

  /** Everything ends with the test. */
  static async open(test: TestScope, { people, preload, hosts }: Readers): Promise<Manual> {
    const folder = tempDir(test)
    const tools = installTools(folder, preload)
    const first = await freePorts(people.length * portsOfMachine)
    const manual = new Manual()
    for (const [index, name] of people.entries()) {
      const basePort = first + index * portsOfMachine
      const launcher = hosts?.launcherOf(name)
      manual.#machines.set(
        name,
        new Machine(test, { name, folder: join(folder, name), basePort, tools, launcher }),
      )
    }
    return manual
  }

  get machines(): readonly Machine[] {
    return [...this.#machines.values()]
  }

  machine(name: string): Machine {
    const machine = this.#machines.get(name)
    assert(machine !== undefined, `nobody is called ${name}`)
    return machine
  }

  /** From now on this person works at the other machine. */
  changeMachine(name: string, other: string): void {
    this.#machines.set(name, this.machine(other))
    this.#machines.delete(other)
  }

  /** Ends this person's programs. From then on their steps are left out, as are files with their names. */
  async leave(name: string): Promise<void> {
    await this.machine(name).close()
    this.#away.add(name)
  }

  /** Follows a page from top to bottom; `part`: only what stands below this heading,
   *  or before the first one if it is empty. */
  async follow(page: string, part?: string, reading: Reading = {}): Promise<void> {
    const steps = stepsOf(page, part)
    assert(steps.length > 0, `${page} has no steps`)
    for (const step of steps) await this.take(retold(step, reading))
  }

  get #present(): string[] {
    return [...this.#machines.keys()].filter((name) => !this.#away.has(name))
  }

  async take(step: Step): Promise<void> {
    const [named = this.#present[0] ?? ''] = step.who
    const who = step.who.length === 0 ? [named] : step.who
    // All at once, as several people would, because some commands wait for those of others.
    await Promise.all(
      who
        .filter((name) => this.#present.includes(name))
        .map(async (name) => {
          const machine = this.machine(name)
          if (step.kind === 'ctrl-c') return machine.interrupt()
          // Everybody types `anna=anna.example` as it stands.
          const inOwnName = (text: string) =>
            text.replaceAll(new RegExp(`(?<!=)\\b${named}\\b(?!=)`, 'g'), name)
          if (step.kind === 'file') return machine.write(step.name, step.text)
          const commands = this.#withAddresses(this.#withoutAbsent(inOwnName(step.text), machine))
          const shown = step.output.map(inOwnName)
          const before = machine.letters
          const printed = await machine.type(commands, { shown, place: step.place })
          this.#notePeerId(name, printed)
          this.#requestId = /^[0-9a-f]{64}$/m.exec(printed)?.[0] ?? this.#requestId
          await waitForPosted(printed, machine)
          this.#send(machine, before)
        }),
    )
  }

  /** The others sign the change request that was published last, one after the other, until it is in effect. */
  async sign(names: readonly string[]): Promise<void> {
    const command = `diseq validators sign ${this.#requestId}`
    for (const name of names.filter((each) => this.#present.includes(each))) {
      const printed = await this.machine(name).type(command, { shown: [], place: 'a signature' })
      if (printed.includes('The change is in effect')) return
    }
  }

  /** Hands new and changed files to all others. */
  #send(from: Machine, before: ReadonlyMap<string, string>): void {
    for (const [name, text] of from.letters) {
      if (before.get(name) === text) continue
      if (name === `${from.name}.json`) this.#notePeerId(from.name, text)
      this.#newestNodeKey = /"nodeKey": *"(\w+)"/.exec(text)?.[1] ?? this.#newestNodeKey
      for (const machine of this.#machines.values()) if (machine !== from) machine.write(name, text)
    }
  }

  /** What a command printed for each person, or their record has. The pages write Dora's as 12D3KooWDora…. */
  readonly #peerIds = new Map<string, string>()

  #notePeerId(name: string, printed: string): void {
    const id = /peer ?id\D+(12D3KooW\w+)/i.exec(printed)?.[1]
    if (id !== undefined) this.#peerIds.set(name, id)
  }

  /** That of the change request that was published last. */
  #requestId: string | undefined

  /** Public key of the node whose record came last. */
  #newestNodeKey: string | undefined

  /** Leaves out files that nobody sent, because their makers are not there. */
  #withoutAbsent(commands: string, machine: Machine): string {
    return commands.replace(/(?<!>) (\w+)(?:\.signed)?\.json\b/g, (word, name) =>
      this.#present.includes(name) || (machine.letters.has(word.trim()) && !this.#away.has(name)) ? word : '',
    )
  }

  /** The manual's machines have addresses of 192.0.2.0/24, which are for documentation. */
  #withAddresses(commands: string): string {
    const { machines } = this
    return commands
      .replace(/\/ip4\/192\.0\.2\.(\d+)\/tcp\/9080\/p2p\/[\w…]+/g, (_, number) => {
        const address = machines[Number(number) - 1]?.peerAddress
        assert(address !== undefined, `machine 192.0.2.${number} does not run`)
        return address
      })
      .replace(
        /tls:\/\/192\.0\.2\.(\d+):\d+\/\w+/g,
        (_, number) => machines[Number(number) - 1]?.signerAddress ?? '',
      )
      .replace(/12D3KooW([A-Z][a-z]+)…/g, (text, name) => this.#peerIds.get(name.toLowerCase()) ?? text)
      .replace(/(?<=validators \w+ )[0-9a-f]{64}\b/g, (text) => this.#requestId ?? text)
      .replace(/192\.0\.2\.\d+/g, '127.0.0.1')
      .replace(/(?<=--node )[0-9a-f]{64}/g, () => this.#newestNodeKey ?? '')
  }
}

/** A reader takes longer than a block from one step to the next, so the pages show posted messages in separate blocks. */
async function waitForPosted(printed: string, { name, url }: Machine): Promise<void> {
  const id = /^\{"ids":\["(\w+)"\]\}$/m.exec(printed)?.[1]
  if (id === undefined) return
  const state = () => new NodeHttp(name, url).json<MessageState>(`/v1/messages/${id}`)
  await waitFor('the posted message is final', async () => (await state()).state === 'final')
}

export function retold(step: Step, { words = {}, otherLines }: Reading): Step {
  const tell = (text: string) =>
    text.replace(/[\w-]+/g, (word) => (Object.hasOwn(words, word) ? (words[word] ?? word) : word))
  const who = [...new Set(step.who.map(tell))]
  if (step.kind !== 'commands') return { ...step, who }
  const output = step.output.filter((line) => otherLines?.test(line) !== true).map(tell)
  return { ...step, who, text: tell(step.text), output }
}
