// A machine of somebody who follows the manual: a folder, a shell, and programs that run until Ctrl-C. The ports that the
// manual names stand for ports of its own, so that many machines fit on one.
import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import type { TestScope } from '../scope.ts'
import { type Child, childEnvironment, spawn } from '../spawn.ts'
import { waitFor } from '../wait.ts'
import { missingLines } from './output.ts'
import { root } from './steps.ts'

/** Ports 8080 to 8084 and 9080 to 9084 of the manual, and 7070 of a signer or 26650 of a blob proxy. The
 *  ledger's 7071 to 7073 share those that a network of four leaves free. */
export const portsOfMachine = 11
/** Commands that run until Ctrl-C, and the line by which they say that they do. */
const lasting: readonly (readonly [RegExp, RegExp])[] = [
  [/^(npm start|(npx )?diseq devnet)\b/, /^Final blocks/m],
  [/^((npx )?diseq start|systemctl (enable --now|start|restart) diseq(-signer)?$)\b/, /^Running: /m],
  [/^(npx )?diseq (signer|blob-proxy)\b/, /^Running: /m],
  [/^\S+ (node .*)?examples\/ledger\//, /^Caught up/m],
  [/^npx node examples\/outbox\//, /^Serving/m],
  [/^(npx )?diseq follow (?!.*--(count|to)\b)/, /^/],
]

/** Commands that change nothing. */
const looking = /^((npx )?diseq (status|block|pool|validators list)|curl -s(N --max-time \d+)? '?http)\b/

export class Machine {
  readonly name: string
  readonly folder: string
  readonly #basePort: number
  readonly #tools: string
  readonly #scope: TestScope
  readonly #launcher: readonly string[] | undefined
  readonly #programs: Child[] = []
  /** The unit diseq-signer, which outlasts the node's restarts. */
  #signer: Child | undefined

  /** `tools`: folder of the programs that the machine has installed. `launcher`: runs a command on a host of the
   *  machine's own, where it keeps the manual's ports. */
  constructor(
    scope: TestScope,
    options: {
      name: string
      folder: string
      basePort: number
      tools: string
      launcher?: readonly string[] | undefined
    },
  ) {
    this.#launcher = options.launcher
    this.#scope = scope
    this.name = options.name
    this.folder = options.folder
    this.#basePort = options.basePort
    this.#tools = options.tools
    for (const name of ['node_modules', 'var/lib', 'etc'])
      mkdirSync(join(this.folder, name), { recursive: true })
    // Programs of the manual import the package by its name.
    symlinkSync(root, join(this.folder, 'node_modules', 'diseq'))
    // Readers of the first pages are in a clone.
    for (const name of ['config', 'examples', 'python', 'test'])
      symlinkSync(join(root, name), join(this.folder, name))
  }

  get url(): string {
    return `http://127.0.0.1:${this.#basePort}`
  }

  /** The home of a launched server. */
  get home(): string {
    return join(this.folder, 'var/lib/diseq')
  }

  get isRunning(): boolean {
    return this.#programs.some(({ isRunning }) => isRunning)
  }

  /** Output of the programs that run. */
  get printed(): string {
    return this.#programs.map((program) => this.#printedBy(program)).join('\n')
  }

  /** The last lines of each. */
  get tail(): string {
    return this.#programs.flatMap(({ output }) => output.split('\n').slice(-25)).join('\n')
  }

  /** Makes `diseq` the release in this folder, until somebody types `npm install -g`. */
  installRelease(folder: string): void {
    mkdirSync(join(this.folder, '.release'))
    symlinkSync(folder, join(this.folder, '.release', 'diseq'))
  }

  get hasEarlierRelease(): boolean {
    return existsSync(join(this.folder, '.release'))
  }

  /** Address that the running node printed for its peers. */
  get peerAddress(): string | undefined {
    return /peers at (\/\S+\/p2p\/\w+)/.exec(this.printed)?.[1]
  }

  /** Address that the running signer printed for nodes elsewhere. */
  get signerAddress(): string | undefined {
    return /tls:\/\/[\w.:]+\/\w+/.exec(this.#signer?.output ?? '')?.[0]
  }

  get #rollupAddresses(): readonly string[] {
    return /^Rollups +(.*)$/m.exec(this.printed)?.[1]?.split(' ') ?? []
  }

  /** The text with this machine's ports in place of the manual's. */
  onOwnPorts(text: string): string {
    if (this.#launcher !== undefined) return text
    const own = (first: number) => (_: string, last: string) => String(this.#basePort + first + Number(last))
    return text
      .replace(/(?<=127\.0\.0\.1:|localhost:)808([0-3])\b/g, own(0))
      .replace(/(?<=\/tcp\/)908([0-3])\b/g, own(4))
      .replace(/(?<=127\.0\.0\.1:)8084\b/g, String(this.#basePort + 9))
      .replace(/(?<=\/tcp\/)9084\b/g, String(this.#basePort + 10))
      .replace(/(?<=127\.0\.0\.1:|--port )707([1-3])\b/g, own(7))
      .replace(/(?<=:)(7070|26650)\b/g, String(this.#basePort + 8))
      .replace(
        /http:\/\/127\.0\.0\.1:(2665[89]|2666[01])\b/g,
        (_, port) => this.#rollupAddresses[Number(port) - 26_658] ?? '',
      )
  }

  /** Types the commands, and fails with their output if one of them fails or prints other lines. */
  async type(text: string, { shown, place }: { shown: readonly string[]; place: string }): Promise<string> {
    // The service is one of this machine's programs, so its commands are typed apart.
    const isStopped = !this.isRunning || /^systemctl stop diseq$/m.test(text)
    const typed = isStopped ? text.replace(/^diseq service install.*/m, '$&\nsystemctl start diseq') : text
    const parts = typed
      .replace(/^diseq service uninstall$/m, 'systemctl stop diseq\n$&')
      .split(/^(systemctl .* diseq(?:-signer)?)$/m)
      .filter((part) => part.trim() !== '')
    const watched = this.#watchedFiles()
    let printed = ''
    for (const [index, part] of parts.entries()) {
      if (/^systemctl (stop|restart) diseq$/.test(part) && this.#programs.length > 0)
        await this.interrupt('SIGTERM')
      if (part === 'systemctl restart diseq-signer') await this.#signer?.stop('SIGTERM')
      printed += await this.#run(part, index === parts.length - 1 ? shown : [], place)
    }
    if (watched !== undefined && watched !== this.#watchedFiles())
      await this.#run('systemctl start diseq-backup', [], place)
    return printed
  }

  /** The versions of the files whose change starts a backup; undefined without the timer that compares them. */
  #watchedFiles(): string | undefined {
    if (!existsSync(join(this.folder, 'etc/systemd/system/diseq-changes.timer'))) return undefined
    const names = ['keys', 'config.yaml', 'guards.yaml', 'denials.json', 'accounts.yaml']
    return [...names.map((name) => join(this.home, name)), join(this.folder, 'etc/diseq')]
      .map((path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs)
      .join()
  }

  async #run(text: string, shown: readonly string[], place: string): Promise<string> {
    // Folders of the system are below that of the machine.
    const commands = this.onOwnPorts(text).replace(
      /(?<= |DISEQ_HOME=)\/(?=(var|etc|mnt)\/)/g,
      `${this.folder}/`,
    )
    const ready = lasting.find(([command]) => command.test(text.trim()))?.[1]
    let program = this.#spawn(ready === undefined ? commands : `exec ${commands.trim()}`)
    const printed = () => this.#printedBy(program)
    const lacks = () => missingLines(shown, printed())
    const report = () =>
      `${place}: ${this.name} typed\n${commands}\nand these lines are missing:\n${lacks().join('\n')}\nIt printed:\n${printed()}`
    if (ready !== undefined) {
      if (text.endsWith(' diseq-signer')) this.#signer = program
      else this.#programs.push(program)
      await waitFor('the program runs', () => {
        if (ready.test(printed()) && lacks().length === 0) return true
        assert(program.isRunning, report())
        throw new Error(report())
      })
      return printed()
    }
    await program.ended
    // A reader repeats a query until the network has reached the state that the page shows.
    if (looking.test(text) && lacks().length > 0)
      await waitFor('a query shows the lines of the page', async () => {
        program = this.#spawn(commands)
        await program.ended
        if (lacks().length > 0) throw new Error(report())
        return true
      })
    // An error that the manual shows is expected.
    const isError = shown.some((line) => line.startsWith('diseq: '))
    assert.equal(program.process.exitCode === 0, !isError, report())
    assert.deepEqual(lacks(), [], report())
    return printed()
  }

  /** Ctrl-C in the terminal of the program that was started last, or another signal for it. */
  async interrupt(signal: NodeJS.Signals = 'SIGINT'): Promise<void> {
    const program = this.#programs.pop()
    assert(program !== undefined, `${this.name} runs nothing`)
    await program.stop(signal)
  }

  /** Ends everything that still runs. */
  async close(): Promise<void> {
    while (this.#programs.length > 0) await this.interrupt()
    await this.#signer?.stop('SIGTERM')
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), this.onOwnPorts(text))
  }

  /** Files that people send each other. */
  get letters(): ReadonlyMap<string, string> {
    const names = readdirSync(this.folder).filter((name) => name.endsWith('.json'))
    return new Map(names.map((name) => [name, readFileSync(join(this.folder, name), 'utf8')]))
  }

  #printedBy({ output }: Child): string {
    // Units run with relative paths.
    return output.replaceAll(`${this.folder}/var`, '/var').replaceAll(' var/lib/', ' /var/lib/')
  }

  #spawn(commands: string): Child {
    // Each block has a shell of its own. Variables of one are there in the next.
    const variables = join(this.folder, '.variables')
    const names = [...commands.matchAll(/^(?:export (?=DISEQ_HOME))?(\w+)=/gm)]
      .map(([, name]) => name)
      .join(' ')
    const script = [
      'set -e -o pipefail',
      existsSync(variables) ? `. ${variables}` : '',
      commands,
      names === '' ? '' : `declare -p ${names} >> ${variables}`,
    ].join('\n')
    const addresses = {
      DISEQ_NODE: this.url,
      DISEQ_HTTP: `127.0.0.1:${this.#basePort}`,
      DISEQ_P2P: `/ip4/127.0.0.1/tcp/${this.#basePort + 4}`,
    }
    // Entering a host resets the working directory.
    const entry = this.#launcher === undefined ? [] : [...this.#launcher, 'env', '-C', this.folder]
    // Bash reads ~/.bashrc if its input is a socket, as a child's pipes are.
    const [command = '', ...args] = [...entry, 'bash', '--norc', '-c', script]
    const child = spawn(this.#scope, command, args, {
      cwd: this.folder,
      env: {
        ...childEnvironment,
        PATH: `${this.#tools}:${process.env.PATH}`,
        // Homes of a local network have ports of their own, which commands have to find.
        ...(commands.includes('--home .diseq/') || this.#launcher !== undefined ? {} : addresses),
        MANUAL_PORT: String(this.#basePort),
        XDG_STATE_HOME: `${this.#tools}/state`,
      },
    })
    // Whoever follows the manual has compared the keys, and says so.
    child.process.stdin?.end('yes\n'.repeat(4))
    return child
  }
}
