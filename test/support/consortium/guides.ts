// Runs the programs and commands of the README and the guides at a company's server, with the changes that the launch page lists.
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { applyPatch } from '../../mutants/patch.ts'
import { stepsOf } from '../manual/steps.ts'
import { clientPython, pythonFolder } from '../python.ts'
import { preload } from './consortium.ts'
import type { Server } from './server.ts'

/** Steps that install something, or start or stop a network of their own. */
const ofLocalNetwork = /^npm start|pip install fastapi|^kill -9/m

function adapted(text: string): string {
  return text
    .replace(/^.*(-m venv|pip install).*$/gm, '')
    .replace(/'http:\/\/127\.0\.0\.1:808\d', (?='http)/g, '')
    .replace(/ --node http:\/\/127\.0\.0\.1:808\d/g, '')
    .replace(/127\.0\.0\.1:808\d/g, '127.0.0.1:8080')
    .replace(/(?<=--upstream \S+) .*/, '')
    .replace(/^(npx )?node (?!-p)/gm, `npx node --import '${preload}' `)
    .replace(/connect\(\{/g, "$& tokenFile: 'app.token',")
    .replace(/(?<=Client\(.*)trust=/g, "token_file='app.token', $&")
    .replace(/examples\/(ledger\/service|private\/member)\.\w+/g, '$& --token-file app.token')
    .replace(/curl(?= .*:8080\/)/g, '$& -H "Authorization: Bearer $(cat app.token)"')
}

/** Python's counterpart of `preload`. */
const pythonPatches = [
  { file: 'diseq/_verifier/trust.py', from: "'eraBlocks': (8_192", to: "'eraBlocks': (8" },
  { file: 'diseq_verify.py', from: "'eraBlocks': (8_192", to: "'eraBlocks': (8" },
  { file: 'diseq/_proofs/proofs.py', from: 'SIGNED_LIFE_BLOCKS = 8_192', to: 'SIGNED_LIFE_BLOCKS = 48' },
]

/** Puts the genesis file and Python where the guides expect them. */
export function prepareGuides({ machine }: Server): void {
  const at = (...path: string[]) => join(machine.folder, ...path)
  for (const path of ['.diseq/node0', '.venv/bin']) mkdirSync(at(path), { recursive: true })
  symlinkSync(at('var/lib/diseq/genesis.json'), at('.diseq/node0/genesis.json'))
  machine.write('.variables', 'export DISEQ_TOKEN_FILE=app.token\n')
  rmSync(at('python'))
  for (const name of ['diseq', 'diseq_verify.py'])
    cpSync(join(pythonFolder, name), at('python', name), { recursive: true })
  for (const patch of pythonPatches)
    writeFileSync(at('python', patch.file), applyPatch(readFileSync(at('python', patch.file), 'utf8'), patch))
  for (const [name = '', script] of [
    ['python', ''],
    ['diseq-verify', 'python/diseq_verify.py'],
  ])
    writeFileSync(
      at('.venv/bin', name),
      `#!/bin/sh\nPYTHONPATH=python exec '${clientPython()}' ${script} "$@"\n`,
      { mode: 0o755 },
    )
}

export async function followGuide(server: Server, page: string, part?: string): Promise<void> {
  const { machine } = server
  // An Ethereum inbox must start at a block that the pruning validators still have.
  const start = ` --height ${(await server.status()).finalHeight}`
  for (const step of stepsOf(page, part)) {
    if (step.kind === 'file') machine.write(step.name, adapted(step.text))
    if (step.kind !== 'commands' || step.who.length > 0 || ofLocalNetwork.test(step.text)) continue
    // The pages show a new chain's heights.
    const shown = step.output.map((line) => line.replace(/(?<=blocks )1 to \d+| \d+(?=\/\d)/, '…'))
    const commands = adapted(step.text).replace(/(attest --namespace \S+)( --height 1\b)?/g, `$1${start}`)
    await machine.type(commands, { shown, place: step.place })
  }
}
