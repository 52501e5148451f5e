// Final headers of a chain whose validator set changes, with one message in each block. For tests of proofs, which need
// neither blocks nor nodes. Person i is at place i of the roll (set-changes.ts).
import {
  bytesToHex,
  encodeCertificate,
  encodeHeader,
  encodeMessage,
  genesisToJson,
  setOfGenesis,
} from '../../../src/core/codec/index.ts'
import { sha256 } from '../../../src/core/crypto/native/index.ts'
import type { SetChainJson } from '../../../src/proofs/index.ts'
import {
  finalHeaderJson,
  makeFinalityProof,
  makeHeaderChain,
  makeSetChain,
} from '../../../src/proofs/make.ts'
import { messageOfSetChange, nextSet, sequenceRoot } from '../../../src/core/sequencing/index.ts'
import type {
  BlockId,
  Finalization,
  Genesis,
  Hash,
  Header,
  Height,
  MessageId,
  SequencedMessage,
  ValidatorIndex,
  ValidatorSet,
} from '../../../src/core/types/index.ts'
import { genesisOf, requestFrom, signedChange, signVote } from '../set-changes.ts'
import { atOnce } from '../../../src/util/steps.ts'

interface FinalHeader {
  readonly header: Header
  readonly finalization: Finalization
}

export class HeaderChain {
  readonly genesis: Genesis
  /** By height; the first is of block 1. */
  readonly blocks: FinalHeader[] = []
  /** By height, up to two above the last block. */
  readonly #sets: ValidatorSet[]

  constructor(powers: readonly number[] = [1, 1, 1, 1]) {
    this.genesis = genesisOf(powers)
    const first = setOfGenesis(this.genesis)
    this.#sets = [first, first, first]
  }

  /** The genesis file, parsed. */
  get genesisJson(): unknown {
    return JSON.parse(genesisToJson(this.genesis))
  }

  setAt(height: Height): ValidatorSet {
    const set = this.#sets[height]
    if (set === undefined) throw new RangeError(`no set of height ${height} yet`)
    return set
  }

  /** Adds a block. With `powers` it takes a request for them; without `signers` all with power sign. */
  add({
    powers,
    ...more
  }: {
    powers?: Readonly<Record<number, number>>
    signers?: number[]
    convicted?: number[]
  } = {}): this {
    const height = this.blocks.length + 1
    const current = this.setAt(height + 1)
    const change =
      powers === undefined
        ? []
        : [
            {
              message: messageOfSetChange(
                signedChange({
                  request: requestFrom(current, powers),
                  genesisHash: this.genesis.hash,
                  approvals: [],
                }),
                0,
              ),
            },
          ]
    this.#sets.push(
      nextSet({
        height,
        current,
        messages: change,
        convicted: more.convicted ?? current.convicted,
        sha256,
      }),
    )
    const header = this.#header(height)
    this.blocks.push({ header, finalization: this.finalize(header, more.signers) })
    return this
  }

  /** A finalization of any header, by those with power at its height or by others. */
  finalize(header: Header, signers?: readonly ValidatorIndex[]): Finalization {
    const { height, view } = header
    const blockId = bytesToHex(sha256(encodeHeader(header))) as BlockId
    const all = this.setAt(height).validators.flatMap(({ power }, index) => (power > 0 ? [index] : []))
    const vote = { kind: 'finalize', height, view, blockId } as const
    const signatures = (signers ?? all).map((validator) => ({
      validator,
      signature: signVote(validator, this.genesis.hash, vote),
    }))
    return { kind: 'finalization', height, view, blockId, signatures }
  }

  /** The changes in blocks `after` + 1 and later. */
  setChain(after: Height = 0): SetChainJson {
    const changes = this.blocks.filter(
      ({ header }) => header.height > after && header.validatorsHash !== header.nextValidatorsHash,
    )
    return makeSetChain(
      changes.map(({ header, finalization }) => ({
        header: encodeHeader(header),
        finalization: encodeCertificate(finalization),
        set: this.setAt(header.height + 1).bytes,
      })),
    )
  }

  headers(from: Height, to: Height) {
    const blocks = this.blocks.slice(from - 1, to)
    return makeHeaderChain(
      blocks.map(({ header }) => header),
      this.#block(to).finalization,
    )
  }

  message(height: Height) {
    return atOnce(
      makeFinalityProof({ block: this.#block(height), messages: [messageOf(height)], index: 0, sha256 }),
    )
  }

  final(height: Height) {
    return finalHeaderJson(this.#block(height))
  }

  #block(height: Height): FinalHeader {
    const block = this.blocks[height - 1]
    if (block === undefined) throw new RangeError(`no block ${height}`)
    return block
  }

  #header(height: Height): Header {
    const none = '00'.repeat(32) as Hash
    const before = this.blocks.at(-1)?.header
    const previousBlockId =
      before === undefined ? this.genesis.hash : bytesToHex(sha256(encodeHeader(before)))
    return {
      version: 1,
      chainId: this.genesis.chainId,
      height,
      view: 0,
      time: this.genesis.time + height,
      previousBlockId: previousBlockId as BlockId,
      leader: 0,
      vrfProof: new Uint8Array(80),
      commitmentsHash: none,
      batchesHash: none,
      sequenceRoot: sequenceRoot([messageOf(height).id], sha256),
      messageCount: 1,
      namespacesRoot: none,
      namespaceCount: 0,
      stateHeight: height,
      stateRoot: none,
      validatorsHash: this.setAt(height).hash,
      nextValidatorsHash: this.setAt(height + 1).hash,
    }
  }
}

function messageOf(height: Height): SequencedMessage {
  const message = { data: new TextEncoder().encode(`block ${height}`), timestamp: height }
  return { message, id: bytesToHex(sha256(encodeMessage(message))) as MessageId }
}
