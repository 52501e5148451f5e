// Emulates the kubelet for config/kubernetes/diseq.yaml: gives pods the manifest's variables, and runs its init
// container's script.
import assert from 'node:assert/strict'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { commandFile } from '../support/command.ts'
import type { NodeProcess } from '../support/node-process.ts'
import { type TestScope, tempDir } from '../support/scope.ts'
import { type Child, childEnvironment, spawn } from '../support/spawn.ts'
import { run } from './command.ts'

interface Container {
  readonly command: readonly [string, string, string]
  readonly env: readonly { readonly name: string; readonly value?: string }[]
}

const manifest = readFileSync(new URL('../../config/kubernetes/diseq.yaml', import.meta.url), 'utf8')
const statefulSet = parseAllDocuments(manifest).find((each) => each.get('kind') === 'StatefulSet')
const spec: Record<'initContainers' | 'containers', [Container]> = statefulSet?.toJS().spec.template.spec

/** The image's commands, as shell functions. */
export const shellCommands = `node() { "${process.execPath}" "$@"; }\ndiseq() { node "${commandFile}" "$@"; }`

/** The node container's variables, except for its home. */
export function podEnvironment(pod: string): NodeJS.ProcessEnv {
  const given = spec.containers[0].env.filter(({ name }) => name !== 'DISEQ_HOME')
  return Object.fromEntries(
    given.map(({ name, value = pod }) => [name, value.replaceAll('$(POD_NAME)', pod)]),
  )
}

/** Starts a pod's init container. @param folder stands for the mounts of the genesis file and the accounts. */
export function startInit(
  scope: TestScope,
  { name, home, folder, env }: { name: string; home: string; folder: string; env?: NodeJS.ProcessEnv },
): Child {
  const [shell, flags, script] = spec.initContainers[0].command
  const own = script.replaceAll('$(POD_NAME)', name).replace(/\/(genesis|accounts)\//g, () => `${folder}/`)
  return spawn(scope, shell, [flags, `${shellCommands}\n${own}`], {
    env: { ...childEnvironment, ...env, DISEQ_HOME: home },
  })
}

/** Runs the init containers, while an operator makes the genesis file as the manifest's header says. */
export async function initPods(scope: TestScope, pods: readonly NodeProcess[]): Promise<void> {
  const folder = tempDir(scope)
  const diseq = (...args: string[]) => run(process.execPath, [commandFile, ...args])
  const containers = pods.map(({ name, home }) => startInit(scope, { name, home, folder }))
  // They end at once in pods that have a home.
  const isWaiting = await Promise.all(
    containers.map((each) => each.waitForOutput(/votingKey/).then(Boolean, () => false)),
  )
  if (isWaiting.every(Boolean)) {
    const records = pods.map(({ name, home }) => {
      writeFileSync(join(folder, name), diseq('keys', '--home', home, '--name', name))
      return join(folder, name)
    })
    writeFileSync(join(folder, 'next'), diseq('genesis', '--chain', 'harbour', '--validator', ...records))
    renameSync(join(folder, 'next'), join(folder, 'genesis.json'))
  }
  for (const container of containers) assert.equal(await container.ended, 0, container.output)
}
