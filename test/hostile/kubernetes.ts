// Emulates the kubelet for config/kubernetes/diseq.yaml: gives pods the manifest's variables, and runs its init
// container's command.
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
  readonly command: readonly string[]
  readonly env: readonly { readonly name: string; readonly value?: string }[]
}

const shipped = readFileSync(new URL('../../config/kubernetes/diseq.yaml', import.meta.url), 'utf8')

function podSpecOf(manifest: string): Record<'initContainers' | 'containers', [Container]> {
  const statefulSet = parseAllDocuments(manifest).find((each) => each.get('kind') === 'StatefulSet')
  return statefulSet?.toJS().spec.template.spec
}

/** The image's commands, as shell functions. */
export const shellCommands = `node() { "${process.execPath}" "$@"; }\ndiseq() { node "${commandFile}" "$@"; }`

/** The node container's variables, except for its home. */
export function podEnvironment(pod: string): NodeJS.ProcessEnv {
  const given = podSpecOf(shipped).containers[0].env.filter(({ name }) => name !== 'DISEQ_HOME')
  return Object.fromEntries(
    given.map(({ name, value = pod }) => [name, value.replaceAll('$(POD_NAME)', pod)]),
  )
}

interface Pod {
  readonly name: string
  readonly home: string
  /** Stands for the mounts of the genesis file and the accounts. */
  readonly folder: string
  readonly env?: NodeJS.ProcessEnv
}

/** Starts a pod's init container. */
export function startInit(scope: TestScope, { name, home, folder, env }: Pod, manifest = shipped): Child {
  const [program, ...args] = podSpecOf(manifest).initContainers[0].command.map((word) =>
    word.replaceAll('$(POD_NAME)', name).replace(/\/(genesis|accounts)\//g, () => `${folder}/`),
  )
  const options = { env: { ...childEnvironment, ...env, DISEQ_HOME: home } }
  // Earlier releases had a script.
  if (program === 'sh') return spawn(scope, program, ['-ec', `${shellCommands}\n${args[1]}`], options)
  assert.equal(program, 'diseq')
  return spawn(scope, process.execPath, [commandFile, ...args], options)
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
