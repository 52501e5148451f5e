// A block's leaves, stored as column arrays. They all stay live until the last branch above them is hashed, so as
// individual objects they would fill the garbage collector's young generation and be promoted to the old one.

import { sha256Many } from '../crypto/native/index.ts'
import { copyHash, copyHashWords } from '../../util/bytes.ts'
import { hashOrder } from '../../util/hash-order.ts'
import { atOnce, type Steps } from '../../util/steps.ts'
import { HASH_BYTES, leafSize, writeLeaf } from './encoding.ts'
import type { LeafReference } from './ports.ts'

const leavesPerStep = 32

export interface NewLeaf {
  readonly key: Uint8Array
  readonly leafHash: Uint8Array
  readonly reference: LeafReference
}

export class LeafGroup {
  readonly count: number
  /** 32 bytes per leaf. */
  readonly keys: Uint8Array
  readonly hashes: Uint8Array
  readonly keysView: DataView
  readonly hashesView: DataView
  readonly #heights: Float64Array
  readonly #indexes: Uint32Array

  private constructor(count: number) {
    this.count = count
    this.keys = new Uint8Array(count * HASH_BYTES)
    this.hashes = new Uint8Array(count * HASH_BYTES)
    this.keysView = new DataView(this.keys.buffer)
    this.hashesView = new DataView(this.hashes.buffer)
    this.#heights = new Float64Array(count)
    this.#indexes = new Uint32Array(count)
  }

  /** Builds the leaves for a block's messages, given in block order. */
  static ofBlock(height: number, data: readonly Uint8Array[]): LeafGroup {
    return atOnce(LeafGroup.ofBlockInSteps(height, data))
  }

  static *ofBlockInSteps(height: number, data: readonly Uint8Array[]): Steps<LeafGroup> {
    const group = new LeafGroup(data.length)
    group.#heights.fill(height)
    for (let first = 0; first < data.length; first += leavesPerStep) {
      if (first > 0) yield
      group.#addMessages(first, data.slice(first, first + leavesPerStep))
    }
    return group
  }

  /** Computes the keys first, because each leaf contains its key. */
  #addMessages(first: number, data: readonly Uint8Array[]): void {
    const hashLeaves = (keys: Uint8Array | undefined, out: DataView) =>
      sha256Many((add) => {
        let start = first * HASH_BYTES
        for (const bytes of data) {
          writeLeaf(add(leafSize(bytes, keys), out, start), bytes, keys, start)
          start += HASH_BYTES
        }
      })
    hashLeaves(undefined, this.keysView)
    hashLeaves(this.keys, this.hashesView)
    for (let at = first; at < first + data.length; at += 1) this.#indexes[at] = at
  }

  /** @throws RangeError for a key or leaf hash that is not 32 bytes. */
  static of(leaves: readonly NewLeaf[]): LeafGroup {
    const group = new LeafGroup(leaves.length)
    for (const [at, { key, leafHash, reference }] of leaves.entries()) {
      if (key.length !== HASH_BYTES || leafHash.length !== HASH_BYTES)
        throw new RangeError('the key and the hash of a leaf have 32 bytes each')
      copyHash(key, 0, group.keys, at * HASH_BYTES)
      copyHash(leafHash, 0, group.hashes, at * HASH_BYTES)
      group.#heights[at] = reference.height
      group.#indexes[at] = reference.index
    }
    return group
  }

  /** Block height of the message behind leaf `at`. @throws RangeError if there is no such leaf. */
  heightAt(at: number): number {
    const height = this.#heights[at]
    if (height === undefined) throw new RangeError(`no leaf ${at} in a group of ${this.count}`)
    return height
  }

  /** That message's index in its block. @throws RangeError if there is no such leaf. */
  indexAt(at: number): number {
    const index = this.#indexes[at]
    if (index === undefined) throw new RangeError(`no leaf ${at} in a group of ${this.count}`)
    return index
  }

  /** Returns a copy sorted by key. For duplicate keys the first leaf wins. */
  sorted(): LeafGroup {
    const prefixOf = (at: number) => this.keysView.getUint32(at * HASH_BYTES)
    const order = hashOrder(this.count, prefixOf, (a, b) => this.#compare(a, b))
    const chosen = order.filter((at, slot) => slot === 0 || this.#compare(order[slot - 1] ?? 0, at) !== 0)
    const sorted = new LeafGroup(chosen.length)
    for (let slot = 0; slot < chosen.length; slot += 1) {
      const at = chosen[slot] ?? 0
      copyHashWords(this.keysView, at * HASH_BYTES, sorted.keysView, slot * HASH_BYTES)
      copyHashWords(this.hashesView, at * HASH_BYTES, sorted.hashesView, slot * HASH_BYTES)
      sorted.#heights[slot] = this.#heights[at] ?? 0
      sorted.#indexes[slot] = this.#indexes[at] ?? 0
    }
    return sorted
  }

  #compare(a: number, b: number): number {
    for (let byte = 0; byte < HASH_BYTES; byte += 1) {
      const difference = (this.keys[a * HASH_BYTES + byte] ?? 0) - (this.keys[b * HASH_BYTES + byte] ?? 0)
      if (difference !== 0) return difference
    }
    return 0
  }
}
