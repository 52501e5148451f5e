// Spawns the supervisor of a temporary network, and sends it requests. The supervisor owns the nodes and their directory.
// It has its own process group and cleans up when its IPC channel closes, so nothing is left however this process ends.
import { type ChildProcess, spawn } from 'node:child_process'
import type { Description, Reply, Request } from './ports.ts'
import { supervisorEnvironment, supervisorFile } from './supervisor-command.ts'

export class SupervisorLink {
  readonly #child: ChildProcess
  readonly #ended: Promise<void>
  readonly #awaited: ((reply: Reply) => void)[] = []
  #endReason: string | undefined

  constructor() {
    this.#child = spawn(process.execPath, [supervisorFile()], {
      detached: true,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      env: supervisorEnvironment(process.env),
    })
    this.#child.on('message', (reply: Reply) => this.#awaited.shift()?.(reply))
    this.#ended = new Promise((resolve) => {
      const end = (reason: string) => {
        this.#endReason ??= reason
        for (const answer of this.#awaited.splice(0)) answer({ kind: 'failed', reason: this.#endReason })
        resolve()
      }
      this.#child.on('error', ({ message }) => end(`the network's supervisor failed: ${message}`))
      this.#child.once('exit', (code, signal) => end(`the network's supervisor exited (${signal ?? code})`))
    })
  }

  /** @throws Error with the supervisor's reason. */
  async ask(request: Request): Promise<Description> {
    if (this.#endReason !== undefined) throw new Error(this.#endReason)
    const reply = await new Promise<Reply>((resolve) => {
      this.#awaited.push(resolve)
      this.#send(request)
    })
    // A network that its test forgets must not keep the process alive.
    if (this.#awaited.length === 0 && this.#endReason === undefined) {
      this.#child.unref()
      // Bun's channel lacks the method.
      this.#child.channel?.unref?.()
    }
    if (reply.kind === 'failed') throw new Error(reply.reason)
    return reply.description
  }

  /** Resolves once the nodes have exited and the directory is gone. */
  stop(): Promise<void> {
    if (this.#endReason === undefined) this.#send({ kind: 'stop' })
    this.#endReason ??= 'the network has been stopped'
    return this.#ended
  }

  #send(request: Request): void {
    this.#child.ref()
    // If the supervisor is gone, its exit is reported instead.
    this.#child.send(request, () => undefined)
  }
}
