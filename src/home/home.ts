// The home of a node: config.yaml, genesis.json, keys/, and the running node's data. Makes homes and reads them.
import { existsSync, rmSync } from 'node:fs'
import { genesisToJson } from '../codec/index.ts'
import { makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import type { Genesis, ValidatorIndex } from '../types/index.ts'
import { readConfigFile } from './config.ts'
import { configFileText } from './config-file.ts'
import { readGenesisFile, validatorIndexOf } from './genesis.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { hasKeys, type NodeKeys, randomKeys, readKeys, writeKeys } from './keys.ts'
import type { NodeConfig } from './options.ts'
import { readFile, readTextFile } from './text.ts'

export { HomeError, type HomeErrorCode } from './home-error.ts'
export { type HomePaths, homePaths } from './home-paths.ts'

/** Genesis, keys and role of a node. */
export interface NodeIdentity {
  readonly genesis: Genesis
  readonly keys: NodeKeys
  /** Undefined for a node that follows the chain without voting. */
  readonly validatorIndex: ValidatorIndex | undefined
}

/** Reads genesis and keys of a home and checks that they match. @throws HomeError with the file. */
export function readIdentity(home: string): NodeIdentity {
  const genesis = readGenesisFile(homePaths(home).genesis)
  const keys = readKeys(home)
  return { genesis, keys, validatorIndex: validatorIndexOf(genesis, keys) }
}

/** Makes a home: keys if it has none, then config and genesis. The genesis is written last, unless the operator has put it
 *  there. Replaces files that a full disk cut off. @throws HomeError 'exists' if it has a genesis, or a config that
 *  contradicts `config`; 'wrong-keys' if genesis names only some of its keys. */
export function makeHome({
  home,
  genesis,
  config,
  notes = [],
  checkpoint,
}: {
  home: string
  genesis: Genesis
  config: Partial<NodeConfig>
  /** Text of a checkpoint for this home. */
  checkpoint?: string | undefined
  /** Text for the top of config.yaml. */
  notes?: readonly string[]
}): NodeIdentity {
  const paths = homePaths(home)
  const genesisText = genesisToJson(genesis)
  const isGenesisDue = isCutOff(paths.genesis, genesisText)
  if (!isGenesisDue && (hasMoreThanGenesis(home) || readGenesisFile(paths.genesis).hash !== genesis.hash)) {
    throw new HomeError(
      'exists',
      `${paths.genesis}: this directory is already a node's home; use another one`,
    )
  }
  const configText = configFileText(config, notes)
  const isConfigDue = isCutOff(paths.config, configText)
  if (!isConfigDue) checkConfig(paths.config, config)
  makeFolderSync(home)
  if (!hasKeys(home)) writeKeys(home, randomKeys())
  const keys = readKeys(home)
  const identity = { genesis, keys, validatorIndex: validatorIndexOf(genesis, keys) }
  if (isConfigDue) replaceFileSync(paths.config, configText)
  if (checkpoint !== undefined) replaceFileSync(paths.checkpoint, checkpoint)
  if (isGenesisDue) {
    rmSync(paths.genesis, { force: true })
    replaceFileSync(paths.genesis, genesisText, { isNew: true })
  }
  return identity
}

/** Whether the folder was made or used as a home. Keys alone come before a home, and so may its genesis. */
function hasMoreThanGenesis(home: string): boolean {
  const { config, database, signingRecord } = homePaths(home)
  return [config, database, signingRecord].some((path) => existsSync(path))
}

/** Whether a file has less than its due text: it is missing, or a full disk left only a beginning. */
function isCutOff(path: string, dueText: string): boolean {
  const text = existsSync(path) ? Buffer.from(readFile(path)).toString() : ''
  return text.length < dueText.length && dueText.startsWith(text)
}

/** An existing config stays as it is. @throws HomeError 'exists' if it lacks one of the given options. */
function checkConfig(path: string, config: Partial<NodeConfig>): void {
  const there = readConfigFile(readTextFile(path), path)
  for (const key of Object.keys(config) as (keyof NodeConfig)[]) {
    if (JSON.stringify(there[key]) === JSON.stringify(config[key])) continue
    throw new HomeError(
      'exists',
      `${path}: the file already exists with a different ${key}; edit it there, or omit the option`,
    )
  }
}
