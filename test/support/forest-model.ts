// The state's root, computed directly from protocol §5. It shares no code with the product.
import { createHash } from 'node:crypto'

const hash = (...parts: Uint8Array[]) => createHash('sha256').update(Buffer.concat(parts)).digest()
const byte = (value: number) => Buffer.of(value)
const bitsOf = (key: Buffer) =>
  [...key].flatMap((each) => [7, 6, 5, 4, 3, 2, 1, 0].map((at) => (each >> at) & 1))

/** bincode's `Vec<u8>` and `Option<Vec<u8>>`. */
function list(bytes: ArrayLike<number>): Buffer {
  const length = Buffer.alloc(8)
  length.writeUInt32LE(bytes.length)
  return Buffer.concat([length, Uint8Array.from(bytes)])
}
type Optional = ArrayLike<number> | null
const option = (bytes: Optional) => (bytes === null ? byte(0) : Buffer.concat([byte(1), list(bytes)]))

export const hashRoot = (left: Optional, right: Optional) => hash(byte(0), option(left), option(right))
export const hashBranch = (key: ArrayLike<number>, left: Optional, right: Optional) =>
  hash(list(key), byte(0), option(left), option(right))
export const hashLeaf = (key: ArrayLike<number>, data: Optional) =>
  hash(byte(0), list(key), byte(0), option(data))

interface Leaf {
  readonly bits: number[]
  readonly hash: Buffer
}

function subtree(leaves: Leaf[], bit: number): Buffer | null {
  if (leaves.length < 2) return leaves[0]?.hash ?? null
  if (leaves.every(({ bits }) => bits[bit] === leaves[0]?.bits[bit])) return subtree(leaves, bit + 1)
  return hashBranch([bit], ...sides(leaves, bit))
}

function sides(leaves: Leaf[], bit: number): [Buffer | null, Buffer | null] {
  const side = (value: number) =>
    subtree(
      leaves.filter(({ bits }) => bits[bit] === value),
      bit + 1,
    )
  return [side(0), side(1)]
}

function joined(heads: Buffer[]): Buffer | null {
  if (heads.length < 2) return heads[0] ?? null
  const split = 2 ** Math.ceil(Math.log2(heads.length) - 1)
  return hashBranch([], joined(heads.slice(0, split)), joined(heads.slice(split)))
}

export class ForestModel {
  /** State roots in hex, by height. */
  readonly roots = ['00'.repeat(32)]
  readonly #fullLeaves: number
  /** The data of the era so far, in hex, by height. */
  readonly #data = [new Set<string>()]
  #closed: Buffer[] = []
  #open = new Map<string, Leaf>()
  #first = 1

  constructor(fullLeaves: number) {
    this.#fullLeaves = fullLeaves
  }

  add(block: readonly Uint8Array[], { isForest = false, beginsEra = false } = {}): void {
    const height = this.roots.length
    const closes = isForest && block.length > 0 && this.#open.size >= this.#fullLeaves
    if (beginsEra || closes) {
      this.#closed = beginsEra ? [] : [...this.#closed, this.#head(height - 1)]
      this.#open = new Map()
      this.#first = height
    }
    const all = new Set(beginsEra ? [] : this.#data.at(-1))
    for (const data of block) {
      const [text, bits] = [Buffer.from(data).toString('hex'), bitsOf(hashLeaf([], data))]
      this.#open.set(text, { bits, hash: hashLeaf(bits, data) })
      all.add(text)
    }
    this.#data.push(all)
    const root =
      this.#closed.length > 0
        ? hashRoot(joined(this.#closed), this.#head(0))
        : hashRoot(...sides([...this.#open.values()], 0))
    this.roots.push(this.#open.size === 0 ? '00'.repeat(32) : root.toString('hex'))
  }

  has(data: Uint8Array, height: number): boolean {
    return this.#data[height]?.has(Buffer.from(data).toString('hex')) === true
  }

  #head(last: number): Buffer {
    const key = Buffer.alloc(16)
    key.writeBigUInt64BE(BigInt(this.#first))
    key.writeBigUInt64BE(BigInt(last), 8)
    return hashBranch(key, ...sides([...this.#open.values()], 0))
  }
}
