// Generates a testnet, for one machine or for one host per node: a genesis file and each node's home, under one
// directory.
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { exists, makeFolderSync, replaceFileSync } from '../storage/whole-file.ts'
import type { FaultModel, Genesis, PeerId, TimeMs } from '../../core/types/index.ts'
import type { Flags } from './config.ts'
import { defaultDeltaMs, makeGenesis, readGenesisFile } from './genesis.ts'
import { makeHome } from './home.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import { publicKeysOf, randomKeys, writeKeys } from './keys.ts'
import { formatHostPort, type HostPort } from './option-types.ts'
import type { NodeConfig } from './options.ts'
import { readTextFile } from './text.ts'
import { validatorRecordOf } from './validator-record.ts'

export interface TestnetOptions {
  readonly chain: string
  readonly validators: number
  readonly baseHttpPort: number
  readonly baseP2pPort: number
  readonly faultModel: FaultModel
  /** The synchronous model's delay bound D; defaults to `defaultDeltaMs`. */
  readonly deltaMs?: number
  /** The protocol version in genesis, if not the default. */
  readonly protocol?: number
  /** The length of an era in genesis; none by default. */
  readonly eraBlocks?: number
  /** Name or address of each node, if each has its own machine or container. All nodes then use the base ports. */
  readonly hosts?: readonly string[]
  /** Bootstrap peers to use instead of the network's own nodes. */
  readonly bootstrap?: readonly string[]
  /** Written into every node's config. */
  readonly permissioned?: NodeConfig['permissioned']
}

export interface TestnetNode {
  readonly name: string
  readonly home: string
  readonly http: HostPort
  /** Flags for a single run, which override the home's config. */
  readonly flags?: Flags
}

type TestnetPorts = Pick<TestnetOptions, 'baseHttpPort' | 'baseP2pPort'>

export interface Testnet {
  readonly options: TestnetOptions
  readonly genesis: Genesis
  readonly nodes: readonly TestnetNode[]
}

export const defaultTestnetOptions: TestnetOptions = {
  chain: 'local',
  validators: 4,
  baseHttpPort: 8080,
  baseP2pPort: 9080,
  faultModel: 'byzantine',
}

/** Records the options that the directory was created with. Written last. */
const descriptionFile = 'testnet.json'

/** Creates the directory atomically.
 *  @throws HomeError 'exists' if it is not empty; 'wrong-config' for invalid ports or hosts. */
export function makeTestnet(output: string, wanted: TestnetOptions, time: TimeMs): Testnet {
  checkOptions(wanted)
  // Record the default, so that passing the same value later is not a conflict.
  const options =
    wanted.faultModel === 'synchronous' ? { ...wanted, deltaMs: wanted.deltaMs ?? defaultDeltaMs } : wanted
  if (exists(output) && readdirSync(output).length > 0) {
    throw new HomeError('exists', `${output}: the directory is not empty; use another --output or delete it`)
  }
  const parent = dirname(resolve(output))
  makeFolderSync(parent)
  const draft = mkdtempSync(join(parent, `.${basename(output)}-`))
  try {
    writeHomes(draft, options, time)
    replaceFileSync(join(draft, descriptionFile), `${JSON.stringify(options, null, 2)}\n`)
    renameSync(draft, output)
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    throw error
  }
  return describe(output, options)
}

/** Reads the testnet in a directory; undefined if the directory is missing or empty.
 *  @throws HomeError 'exists' if it contains something else. */
export function readTestnet(output: string): Testnet | undefined {
  if (!exists(output) || readdirSync(output).length === 0) return undefined
  const path = join(output, descriptionFile)
  if (!exists(path)) {
    throw new HomeError(
      'exists',
      `${output}: not a network created by "diseq testnet" (${descriptionFile} is missing); use another --output`,
    )
  }
  return describe(output, parseOptions(readTextFile(path), path))
}

function parseOptions(text: string, path: string): TestnetOptions {
  try {
    return JSON.parse(text) as TestnetOptions
  } catch (error) {
    const message = `${path}: the file is corrupted; delete the directory and recreate the network, or start its nodes individually`
    throw new HomeError('exists', message, { cause: error })
  }
}

/** @throws HomeError 'contradiction', with both values, if an option differs from the one that the testnet was created
 *  with. */
export function checkAgreement(output: string, made: TestnetOptions, wanted: Partial<TestnetOptions>): void {
  for (const key of Object.keys(wanted) as (keyof TestnetOptions)[]) {
    const [had, want] = [made[key], wanted[key]]
    if (want === undefined || JSON.stringify(had) === JSON.stringify(want)) continue
    const flag = `--${key.replace(/([A-Z])/g, '-$1').toLowerCase()}`
    throw new HomeError(
      'contradiction',
      `${output}: created with ${flag} ${had}, but ${flag} ${want} was given; omit the option, use another --output or delete the directory`,
    )
  }
}

/** Overrides the testnet's ports for one run, without changing the homes.
 *  @throws HomeError 'wrong-config' for invalid ports. */
export function onPorts(network: Testnet, ports: TestnetPorts): Testnet {
  const options = { ...network.options, ...ports }
  checkOptions(options)
  const peerIds = network.genesis.validators.map(({ peerId }) => peerId)
  const nodes = network.nodes.map((node, index) => {
    const { http, p2p, bootstrap } = addressesOf(index, options, peerIds)
    const flags = { http: formatHostPort(http), p2p: p2p.join(','), bootstrap: bootstrap.join(',') }
    return { ...node, http, flags }
  })
  return { ...network, options, nodes }
}

/** The local ports that the testnet's nodes listen on. @throws HomeError 'wrong-config' for invalid ports. */
export function portsOf(options: TestnetOptions): number[] {
  checkOptions(options)
  const indexes = Array.from({ length: options.validators }, (_, index) => index)
  return indexes.flatMap((index) => [httpOf(options, index).port, p2pPortOf(options, index)])
}

function writeHomes(folder: string, options: TestnetOptions, time: TimeMs): void {
  const { chain, faultModel, deltaMs, protocol, eraBlocks = 0, validators, permissioned } = options
  const keys = Array.from({ length: validators }, () => randomKeys())
  const records = keys.map((nodeKeys, index) => {
    const record = validatorRecordOf(nodeKeys, { name: `node${index}`, power: 1 })
    return { source: `node${index}`, text: JSON.stringify(record) }
  })
  const genesis = makeGenesis({
    chainId: chain,
    records,
    faultModel,
    time,
    eraBlocks,
    ...(deltaMs === undefined ? {} : { deltaMs }),
    ...(protocol === undefined ? {} : { protocol }),
  })
  const peerIds = keys.map((nodeKeys) => publicKeysOf(nodeKeys).peerId)
  for (const [index, nodeKeys] of keys.entries()) {
    const home = join(folder, `node${index}`)
    writeKeys(home, nodeKeys)
    makeHome({
      home,
      genesis,
      config: {
        ...addressesOf(index, options, peerIds),
        ...(permissioned === undefined ? {} : { permissioned }),
      },
      notes: [`node${index} of a ${validators}-validator network created by "diseq testnet".`],
    })
  }
}

function describe(output: string, options: TestnetOptions): Testnet {
  const nodes = Array.from({ length: options.validators }, (_, index) => {
    const name = `node${index}`
    return { name, home: join(output, name), http: httpOf(options, index) }
  })
  return { options, genesis: readGenesisFile(homePaths(join(output, 'node0')).genesis), nodes }
}

/** A node's listen and bootstrap addresses. */
function addressesOf(
  index: number,
  options: TestnetOptions,
  peerIds: readonly PeerId[],
): Pick<NodeConfig, 'http' | 'p2p' | 'bootstrap'> {
  const listenHosts = options.hosts === undefined ? ['/ip4/127.0.0.1'] : ['/ip4/0.0.0.0', '/ip6/::']
  return {
    http: httpOf(options, index),
    p2p: listenHosts.map((host) => `${host}/tcp/${p2pPortOf(options, index)}`),
    bootstrap: bootstrapOf(index, peerIds, options),
  }
}

/** Picks two bootstrap peers: one is enough, and the second is a fallback. */
function bootstrapOf(index: number, peerIds: readonly PeerId[], options: TestnetOptions): readonly string[] {
  if (options.bootstrap !== undefined) return options.bootstrap
  const others = peerIds.map((peerId, other) => ({ other, peerId })).filter(({ other }) => other !== index)
  return others.slice(0, 2).map(({ other, peerId }) => {
    const host = options.hosts?.[other] ?? '127.0.0.1'
    const protocol = /^[\d.]+$/.test(host) ? 'ip4' : host.includes(':') ? 'ip6' : 'dns4'
    return `/${protocol}/${host}/tcp/${p2pPortOf(options, other)}/p2p/${peerId}`
  })
}

function httpOf({ baseHttpPort, hosts }: TestnetOptions, index: number): HostPort {
  return { host: '127.0.0.1', port: hosts === undefined ? baseHttpPort + index : baseHttpPort }
}

function p2pPortOf({ baseP2pPort, hosts }: TestnetOptions, index: number): number {
  return hosts === undefined ? baseP2pPort + index : baseP2pPort
}

function checkOptions({ validators, baseHttpPort, baseP2pPort, hosts }: TestnetOptions): void {
  if (hosts !== undefined && hosts.length !== validators) {
    throw new HomeError(
      'wrong-config',
      `--hosts: expected ${validators} hosts, one per validator, got ${hosts.length}`,
    )
  }
  const count = hosts === undefined ? validators : 1
  const highest = Math.max(baseHttpPort, baseP2pPort) + count - 1
  if (highest > 65_535) {
    throw new HomeError('wrong-config', `this would require ports up to ${highest}; choose lower base ports`)
  }
  if (Math.abs(baseHttpPort - baseP2pPort) < count) {
    throw new HomeError(
      'wrong-config',
      `--base-http-port ${baseHttpPort} and --base-p2p-port ${baseP2pPort} overlap: they must be at least ${count} apart`,
    )
  }
}
