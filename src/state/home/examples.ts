// Generates the examples in config/: a node configuration with all defaults, and a genesis file with four validators.
// Their keys come from public seeds, so that no one mistakes it for a usable genesis file.
import { genesisToJson } from '../../core/codec/index.ts'
import { sha256, vrfSeedFromVotingSeed } from '../../core/crypto/native/index.ts'
import { configFileText } from './config-file.ts'
import { makeGenesis } from './genesis.ts'
import { validatorRecordOf } from './validator-record.ts'

const exampleTime = Date.UTC(2026, 0, 1)

export function exampleConfigText(): string {
  return configFileText({}, ["Example config.yaml for a node's home directory.", ''])
}

export function exampleGenesisText(): string {
  const records = Array.from({ length: 4 }, (_, index) => {
    const name = `example${index}`
    const votingSeed = seedOf(`${name} voting`)
    const keys = { votingSeed, vrfSeed: vrfSeedFromVotingSeed(votingSeed), nodeSeed: seedOf(`${name} node`) }
    return { source: name, text: JSON.stringify(validatorRecordOf(keys, { name, power: 1 })) }
  })
  return genesisToJson(makeGenesis({ chainId: 'example', records, time: exampleTime }))
}

/** A publicly known seed. */
function seedOf(label: string): Uint8Array {
  return sha256(new TextEncoder().encode(`diseq example ${label}`))
}
