// Accounts for the flood benchmark, and a comparison of disk growth with their quotas.
import { statSync, writeFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { type AccountsFile, newToken, tokenHashOf } from '../../src/state/accounts/index.ts'
import type { BenchNetwork } from '../../src/cli/commands/bench/bench-network.ts'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { sizeOfFolder } from '../../src/state/storage/index.ts'
import type { PeerId } from '../../src/core/types/index.ts'

export const token = newToken()
const burstBytes = 1_000_000
const daySeconds = 86_400
/** An account may overdraw by one write. The flood's largest has 10,000 messages. */
const largestWriteBytes = 3_200_000

export interface Policy {
  readonly anonymousBytesPerDay: number
  /** Messages/s of the customer, over all validators. */
  readonly rate: number
  readonly follower: PeerId | undefined
  /** Number of validators at which the follower has an account. */
  readonly hosts: number
}

/** Gives each validator a file. Returns a function that starts measuring, which returns one that reports. */
export async function openAccounts(network: BenchNetwork, policy: Policy) {
  const { anonymousBytesPerDay, rate, follower, hosts } = policy
  // A small message that is sent alone costs 3.5 KB.
  const quotaFor = (messagesPerSecond: number) => ({
    bytesPerDay: 4_000 * messagesPerSecond * daySeconds,
    burstBytes,
  })
  const files = network.homes.map(
    (_, at): AccountsFile => ({
      anonymousClients: { bytesPerDay: 0, read: 'all' },
      anonymousPeers: { bytesPerDay: anonymousBytesPerDay, burstBytes },
      accounts: {
        customer: { tokens: [tokenHashOf(token)], ...quotaFor(rate / network.homes.length) },
        ...(follower && at < hosts && { follower: { peers: [follower], read: 'all', ...quotaFor(2) } }),
      },
    }),
  )
  for (const [at, home] of network.homes.entries()) {
    const loadedAt = () => statSync(homePaths(home).token, { throwIfNoEntry: false })?.mtimeMs
    const before = loadedAt()
    writeFileSync(homePaths(home).accounts, JSON.stringify(files[at]))
    while (loadedAt() === before) await pause(100)
  }
  const quotas = files.flatMap(({ anonymousPeers, accounts = {} }) => [
    ...Object.values(accounts),
    { ...anonymousPeers, overdraftBytes: largestWriteBytes },
  ])
  const allowedBytes = (seconds: number) =>
    quotas.reduce((sum, { bytesPerDay = 0, ...rest }) => {
      const onceBytes = burstBytes + ('overdraftBytes' in rest ? rest.overdraftBytes : 0)
      return bytesPerDay === 0 ? sum : sum + (bytesPerDay * seconds) / daySeconds + onceBytes
    }, 0)

  return async () => {
    const [before, startMs] = [await usageOf(network), performance.now()]
    return async () => {
      const after = await usageOf(network)
      const grownBytes = Math.max(...after.diskBytes.map((bytes, at) => bytes - (before.diskBytes[at] ?? 0)))
      const mb = (bytes: number) => `${(bytes / 1e6).toFixed(1)} MB`
      const allowed = allowedBytes((performance.now() - startMs) / 1000)
      console.log(
        `A database grew by at most ${mb(grownBytes)}. Accounts were charged ${mb(after.chargedBytes - before.chargedBytes)}, and their quotas allow ${mb(allowed)}.`,
      )
    }
  }
}

async function usageOf({ addresses, homes }: BenchNetwork) {
  const metrics = await Promise.all(
    addresses.map(async (address) => (await fetch(`${address}/metrics`)).text()),
  )
  const charges = metrics.join('\n').match(/(?<=^diseq_account_bytes_total\S* )\S+/gm) ?? []
  return {
    diskBytes: await Promise.all(homes.map((home) => sizeOfFolder(homePaths(home).database))),
    chargedBytes: charges.map(Number).reduce((sum, bytes) => sum + bytes, 0),
  }
}
