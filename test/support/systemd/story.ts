// Companies that follow the manual on servers with a real systemd, and the messages that they are owed.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import type { NodeStatus } from '../../../src/client/index.ts'
import { SerialQueue } from '../../../src/util/serial-queue.ts'
import { blocksOf, sequenceOf } from '../chains.ts'
import { root, type Step, stepsIn, stepsOf } from '../manual/steps.ts'
import { defer } from '../scope.ts'
import { waitFor } from '../wait.ts'
import type { Site, SystemdServer } from './servers.ts'

export type Chapters = Record<string, (story: Story, tarball: string) => Promise<void>>

export const launchPage = 'docs/run/launch.md'
const isIdle = '[ "$(systemctl show --property=ActiveState --value diseq-backup)" = inactive ]'

/** @param page the text of a release's launch page. */
export function launchStep(page: string, number: number): Step[] {
  return stepsIn(page.split(/^(?=## \d)/m)[number] ?? '', launchPage)
}

export class Story {
  readonly servers = new Map<string, SystemdServer>()
  /** The ids of acknowledged messages. */
  readonly owed = new Set<string>()
  readonly site: Site
  readonly #rounds = new SerialQueue()
  #count = 0

  constructor(site: Site) {
    this.site = site
  }

  server(name: string): SystemdServer {
    return this.servers.get(name) ?? assert.fail(`${name} has no server`)
  }

  /** One person takes a step that the page gives to its first name, and sends the others the JSON files. */
  async take(name: string, step: Step): Promise<void> {
    assert(step.kind === 'commands')
    const server = this.server(name)
    const own = (text: string) => text.replaceAll(new RegExp(`(?<!=)\\b${step.who[0]}\\b(?!=)`, 'g'), name)
    const type = step.text.startsWith('diseq status') ? server.until : server.type
    await type.call(server, own(step.text), ...step.output.map(own))
    const [, letter] = /> (\w+\.json)$/m.exec(own(step.text)) ?? []
    for (const other of letter === undefined ? [] : this.servers.values())
      if (other !== server) copyFileSync(server.pathOf(`/root/${letter}`), other.pathOf(`/root/${letter}`))
  }

  async follow(name: string, page: string, heading: string): Promise<void> {
    const steps = stepsOf(page, heading)
    assert(steps.length > 0, `${page} has no commands below "${heading}"`)
    for (const step of steps) await this.take(name, step)
  }

  async send(server: SystemdServer, data = `$(echo ${this.#count++} | base64)`): Promise<boolean> {
    const { code, output } = await server.run(`printf '{"namespace":"shared/load","data":"%s"}' "${data}" |
      curl -sSf --max-time 20 http://127.0.0.1:8080/v1/messages -H "Authorization: Bearer $(cat app.token)" -H 'Content-Type: application/json' -d @-`)
    if (code === 0) this.owed.add(JSON.parse(output).ids[0])
    return code === 0
  }

  /** One round of the load. */
  #sendToAll(): Promise<unknown> {
    return this.#rounds.run(() =>
      Promise.allSettled([...this.servers.values()].map((server) => this.send(server))),
    )
  }

  /** Runs the chapters in order, under load, and checks the network after each. */
  async tell(t: TestContext, chapters: Chapters, tarball: string): Promise<void> {
    let isOver = false
    const load = (async () => {
      for (; !isOver; await pause(1_000)) await this.#sendToAll()
    })()
    defer(t, () => {
      isOver = true
      return load
    })
    for (const [title, chapter] of Object.entries(chapters)) {
      // A chapter that the command line skips has not failed.
      let isWell = true
      await t.test(title, async () => {
        isWell = false
        await chapter(this, tarball)
        await this.assertWell()
        isWell = true
      })
      for (const server of isWell ? [] : this.servers.values())
        t.diagnostic(`${server.name}:\n${(await server.run("journalctl -u 'diseq*' -n 25 -o cat")).output}`)
      assert(isWell, title)
    }
    t.diagnostic(`${this.owed.size} acknowledged messages, each final once`)
  }

  /** For the loss of a disk, which takes the messages that only it has. */
  whenSettled(action: () => Promise<void>): Promise<void> {
    return this.#rounds.run(() => this.assertFinal().then(action))
  }

  /** Every validator signs and takes a message, and each acknowledged message is final exactly once. */
  async assertWell(): Promise<void> {
    for (const server of this.servers.values()) {
      await waitFor(`${server.name} signs`, async () => (await statusOf(server)).signing?.code === 'signing')
      await waitFor(`${server.name} takes a message`, () => this.send(server))
    }
    await this.assertFinal()
  }

  async assertFinal(): Promise<void> {
    const owed = [...this.owed]
    assert(owed.length > 0, 'no message was acknowledged')
    await waitFor('every acknowledged message is final', async () => {
      const ids = sequenceOf(await blocksOf(this.server('anna')))
      assert.equal(new Set(ids).size, ids.length, 'a message is final twice')
      return owed.every((id) => ids.includes(id))
    })
  }
}

export const statusOf = (server: SystemdServer) => server.json<NodeStatus>('/v1/status')

/** Resolves once a backup that began after the action has reached the repository. */
export async function backsUpAfter(server: SystemdServer, action: () => Promise<unknown>): Promise<void> {
  const sinceMs = Date.now()
  await action()
  await waitFor(
    'a new backup is reported',
    async () => ((await statusOf(server)).backup?.time ?? 0) > sinceMs,
  )
  await server.until(isIdle)
}

/** Does at once what the timer does every minute. */
export const compareFiles = (server: SystemdServer) => server.type('systemctl start diseq-changes')

/** Takes these steps of the launch page as its only company. */
export async function launchAlone(server: SystemdServer, numbers: readonly number[]): Promise<void> {
  const page = readFileSync(join(root, launchPage), 'utf8')
  for (const step of numbers.flatMap((number) => launchStep(page, number))) {
    if (step.kind !== 'commands' || !step.who.includes('anna')) continue
    const text = step.text
      .replace(/ (ben|cleo|dan)(\.json|=\S+)/g, '')
      .replace(' restic prometheus', ' restic')
    await (text.startsWith('diseq status') ? server.until(text, ...step.output) : server.type(text))
  }
}

export const backupProblem = (server: SystemdServer) =>
  waitFor('the alarm is raised', async () => (await statusOf(server)).backup?.problem)

/** Replaces restic by a script until `action` ends. The script can run the real one as /usr/bin/restic. */
export async function withRestic(
  server: SystemdServer,
  script: string,
  action: () => Promise<unknown>,
): Promise<void> {
  await server.type(`printf '#!/bin/sh\\n%s\\nexec /usr/bin/restic "$@"\\n' '${script}' > /usr/local/bin/restic
    chmod +x /usr/local/bin/restic`)
  await action()
  await server.type('rm /usr/local/bin/restic')
}
