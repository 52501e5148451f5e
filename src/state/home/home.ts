// Creates and reads a node's home directory: config.yaml, genesis.json, keys/ and the node's data.
import { rmSync } from 'node:fs'
import { genesisToJson } from '../../core/codec/index.ts'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import type { Genesis, ValidatorIndex } from '../../core/types/index.ts'
import { readConfigFile } from './config.ts'
import { configFileText } from './config-file.ts'
import { readGenesisFile, validatorIndexOf } from './genesis.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { hasKeys, type NodeKeys, randomKeys, readKeys, writeKeys } from './keys.ts'
import type { NodeConfig } from './options.ts'
import { makeHomePrivate } from './privacy.ts'
import { readFile, readTextFile } from './text.ts'

export { HomeError, type HomeErrorCode } from './home-error.ts'
export { type HomePaths, homePaths } from './home-paths.ts'

/** Genesis, keys and role of a node. */
export interface NodeIdentity {
  readonly genesis: Genesis
  readonly keys: NodeKeys
  /** Undefined for a follower. */
  readonly validatorIndex: ValidatorIndex | undefined
}

/** Reads a home's genesis file and keys, and checks that they match. @throws HomeError naming the file. */
export function readIdentity(home: string): NodeIdentity {
  const genesis = readGenesisFile(homePaths(home).genesis)
  const keys = readKeys(home)
  return { genesis, keys, validatorIndex: validatorIndexOf(genesis, keys) }
}

/** Creates a home: keys if it has none, then the config, and the genesis file last unless the operator already put it
 *  there. Replaces files truncated by a full disk.
 *  @throws HomeError 'exists' if it is already a home, or its config conflicts with `config`; 'wrong-keys' if the
 *  genesis file matches only some of its keys. */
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
  const isGenesisDue = isTruncated(paths.genesis, genesisText)
  if (!isGenesisDue && (hasMoreThanGenesis(home) || readGenesisFile(paths.genesis).hash !== genesis.hash)) {
    throw new HomeError(
      'exists',
      `${paths.genesis}: this directory is already a node's home; use another one`,
    )
  }
  const configText = configFileText(config, notes)
  const isConfigDue = isTruncated(paths.config, configText)
  if (!isConfigDue) checkConfig(paths.config, config)
  makeFolderSync(home)
  makeHomePrivate(home)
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

/** Whether the directory was already initialized or used as a home. Keys and the genesis file may exist before that. */
function hasMoreThanGenesis(home: string): boolean {
  const { config, database, signingRecord } = homePaths(home)
  return [config, database, signingRecord].some((path) => exists(path))
}

/** Whether a file is missing or holds only a prefix of the expected text, as after a write to a full disk. */
function isTruncated(path: string, dueText: string): boolean {
  const text = exists(path) ? Buffer.from(readFile(path)).toString() : ''
  return text.length < dueText.length && dueText.startsWith(text)
}

/** An existing config is never modified. @throws HomeError 'exists' if it differs in any of the given options. */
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
