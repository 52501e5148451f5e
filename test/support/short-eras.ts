// Eras of 16 blocks on real nodes.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { sourceCommandFile } from './command.ts'
import type { Operators } from './operators.ts'
import type { TestNetwork } from './processes.ts'
import { childEnvironment } from './spawn.ts'

/** Node's option for every process that meets such a chain. */
export const importShortEras = `--import=${new URL('./manual/short-eras.mjs', import.meta.url)}`

export function enableEras(network: TestNetwork, operators: Operators): Promise<void> {
  return changeValidators(network, operators, '--set', 'eraBlocks=16')
}

/** In processes of their own, because this one refuses short eras. @param change as for `validators propose`. */
export async function changeValidators(
  network: TestNetwork,
  operators: Operators,
  ...change: string[]
): Promise<void> {
  const validators = async (...args: string[]) => {
    const all = [importShortEras, sourceCommandFile, 'validators', ...args]
    const command = promisify(execFile)(process.execPath, all, { env: childEnvironment })
    command.child.stdin?.end('yes\n'.repeat(4))
    return (await command).stdout
  }
  const { home } = network.node(0)
  const request = operators.file('change.json', await validators('propose', '--home', home, ...change))
  const signed = network.nodes.map(async ({ name, home }) =>
    operators.file(`${name}.json`, await validators('sign', request, '--home', home)),
  )
  await validators('submit', request, ...(await Promise.all(signed)), '--home', home)
}
