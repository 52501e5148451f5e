// Four-way SIMD SHA-256, for many short messages such as trie nodes. Each call to Node's hash has up to a microsecond
// of overhead; this module avoids it and hashes four messages at once. The WebAssembly is generated here, instruction by
// instruction, from the rounds of FIPS 180-4, so no compiler or trusted binary is needed.
import { type ViewedBytes, withView } from '../../../util/bytes.ts'
import { sha256, sha256Hex } from './hash.ts'

/** Adds a message whose digest belongs at `outAt` in `out`. Returns a buffer, at whose start the caller must write
 *  exactly `sizeBytes` bytes before it adds another. */
export type AddMessage = (sizeBytes: number, out: DataView, outAt: number) => ViewedBytes

const LANES = 4
const BLOCK_BYTES = 64
const DIGEST_BYTES = 32
const VECTOR_BYTES = 16
/** Longer messages go to Node's hash, which is faster for them on a CPU with SHA instructions. */
const LANE_BLOCKS = 10
const LANE_BYTES = LANE_BLOCKS * BLOCK_BYTES
/** The shortest padding is one byte and the length as a u64 (FIPS 180-4, 5.1.1). */
const PADDING_BYTES = 9

// The module's memory holds the 64 round constants as vectors, each lane's padded message, and the state before the
// first block and after each. A state is eight vectors, and each vector has one word of every lane.
const INPUTS_AT = 64 * VECTOR_BYTES
const STATES_AT = INPUTS_AT + LANES * LANE_BYTES
const STATE_BYTES = 8 * VECTOR_BYTES

/** FIPS 180-4, 4.2.2 and 5.3.3: the first 32 fractional bits of the cube roots and square roots of primes. */
const ROUND_CONSTANTS = primes(64).map((prime) => fractionBits(Math.cbrt(prime), prime, 3))
const INITIAL_STATE = primes(8).map((prime) => fractionBits(Math.sqrt(prime), prime, 2))

/** The part of the WebAssembly JavaScript interface that is used here. TypeScript's and Node's types lack it. */
interface WebAssemblyApi {
  readonly Memory: new (size: { initial: number }) => { readonly buffer: ArrayBuffer }
  readonly Module: new (bytes: Uint8Array<ArrayBuffer>) => object
  readonly Instance: new (
    module: object,
    imports: object,
  ) => { readonly exports: { compress(block: number): void } }
}

/** Created on first use, because generating the code would delay the start of every command. */
let hasher: LaneHasher | undefined
const singleInput = new Uint8Array(LANE_BYTES)

/** Hashes the messages that `addAll` adds. Their digests are complete only when this function returns, so no message
 *  may depend on another's digest. Calls must not be nested. */
export function sha256Many(addAll: (add: AddMessage) => void): void {
  hasher ??= new LaneHasher()
  try {
    addAll(hasher.add)
  } finally {
    hasher.flush()
  }
}

/** The digests of many items in lower-case hex. `write` puts an item's `sizeOf` bytes at the start of a buffer.
 *  @param inPlace returns those bytes if they exist already, which saves copying a long item. */
export function sha256OfAll<T>(
  items: readonly T[],
  sizeOf: (item: T) => number,
  write: (item: T, bytes: Uint8Array) => void,
  inPlace?: (item: T) => Uint8Array | undefined,
): string[] {
  const only = items.length === 1 ? items[0] : undefined
  // A single item would leave three lanes idle.
  if (only !== undefined && fitsLane(sizeOf(only))) {
    write(only, singleInput)
    return [sha256Hex(singleInput.subarray(0, sizeOf(only)))]
  }
  const digests = Buffer.allocUnsafe(items.length * DIGEST_BYTES)
  const { view } = withView(digests)
  const texts = new Array<string | undefined>(items.length)
  sha256Many((add) =>
    items.forEach((item, at) => {
      const sizeBytes = sizeOf(item)
      const long = fitsLane(sizeBytes) ? undefined : inPlace?.(item)
      if (long === undefined) write(item, add(sizeBytes, view, at * DIGEST_BYTES).bytes)
      else texts[at] = sha256Hex(long)
    }),
  )
  return items.map(
    (_, at) => texts[at] ?? digests.toString('hex', at * DIGEST_BYTES, (at + 1) * DIGEST_BYTES),
  )
}

/** The buffer for a message, and the destination of its digest. */
interface Lane {
  readonly input: ViewedBytes
  sizeBytes: number
  out: DataView
  outAt: number
}

const NO_BYTES = withView(new Uint8Array())

class LaneHasher {
  readonly #memory: DataView
  readonly #compress: (block: number) => void
  readonly #lanes: readonly Lane[]
  #count = 0
  /** The last message, if it is too long for a lane. */
  #long: Lane | undefined
  /** The buffer that long messages share until the next flush. */
  #longBytes = NO_BYTES

  constructor() {
    const wasm: WebAssemblyApi = Reflect.get(globalThis, 'WebAssembly')
    const memory = new wasm.Memory({ initial: 1 })
    const { exports } = new wasm.Instance(new wasm.Module(moduleBytes()), { e: { m: memory } })
    this.#compress = exports.compress
    this.#memory = new DataView(memory.buffer)
    this.#setVectors(0, ROUND_CONSTANTS)
    this.#setVectors(STATES_AT, INITIAL_STATE)
    this.#lanes = Array.from({ length: LANES }, (_, lane) => {
      const input = withView(new Uint8Array(memory.buffer, INPUTS_AT + lane * LANE_BYTES, LANE_BYTES))
      return { input, sizeBytes: -1, out: NO_BYTES.view, outAt: 0 }
    })
  }

  readonly add: AddMessage = (sizeBytes, out, outAt) => {
    if (this.#count === LANES) this.#hashLanes()
    if (this.#long !== undefined) this.#hashLong()
    const lane = this.#lanes[this.#count]
    if (lane === undefined || !fitsLane(sizeBytes)) {
      if (this.#longBytes.bytes.length < sizeBytes) this.#longBytes = withView(Buffer.allocUnsafe(sizeBytes))
      this.#long = { input: this.#longBytes, sizeBytes, out, outAt }
      return this.#long.input
    }
    // The padding of the lane's previous message is still intact.
    if (lane.sizeBytes !== sizeBytes) pad(lane.input.bytes, sizeBytes)
    lane.sizeBytes = sizeBytes
    lane.out = out
    lane.outAt = outAt
    this.#count += 1
    return lane.input
  }

  flush(): void {
    this.#hashLanes()
    this.#hashLong()
    this.#longBytes = NO_BYTES
  }

  /** All lanes run for as many blocks as the longest message has. A digest is the state after its own last block. */
  #hashLanes(): void {
    let doneBlocks = 0
    for (let at = 0; at < this.#count; at += 1) {
      const { sizeBytes, out, outAt } = this.#lanes[at] as Lane
      const blocks = blocksOf(sizeBytes)
      for (; doneBlocks < blocks; doneBlocks += 1) this.#compress(doneBlocks)
      const stateAt = STATES_AT + blocks * STATE_BYTES + 4 * at
      for (let word = 0; word < 8; word += 1)
        out.setInt32(outAt + 4 * word, this.#memory.getInt32(stateAt + word * VECTOR_BYTES, true))
    }
    this.#count = 0
  }

  #hashLong(): void {
    if (this.#long === undefined) return
    const { input, sizeBytes, out, outAt } = this.#long
    const digest = sha256(input.bytes.subarray(0, sizeBytes))
    for (let at = 0; at < DIGEST_BYTES; at += 1) out.setUint8(outAt + at, digest[at] ?? 0)
    this.#long = undefined
  }

  /** Writes each word as a vector with that word in every lane. */
  #setVectors(start: number, words: readonly number[]): void {
    for (const [at, word] of words.entries())
      for (let lane = 0; lane < LANES; lane += 1)
        this.#memory.setUint32(start + at * VECTOR_BYTES + 4 * lane, word, true)
  }
}

function fitsLane(sizeBytes: number): boolean {
  return sizeBytes + PADDING_BYTES <= LANE_BYTES
}

/** Number of blocks in a message, including its padding. */
function blocksOf(sizeBytes: number): number {
  return Math.ceil((sizeBytes + PADDING_BYTES) / BLOCK_BYTES)
}

/** Writes the padding that follows a message in its lane. The length in bits fits in the last two bytes. */
function pad(input: Uint8Array, sizeBytes: number): void {
  const end = blocksOf(sizeBytes) * BLOCK_BYTES
  input.fill(0, sizeBytes, end)
  input[sizeBytes] = 0x80
  input[end - 2] = (8 * sizeBytes) >> 8
  input[end - 1] = 8 * sizeBytes
}

function primes(count: number): number[] {
  const found: number[] = []
  for (let candidate = 2; found.length < count; candidate += 1) {
    if (found.every((prime) => candidate % prime !== 0)) found.push(candidate)
  }
  return found
}

/** The first 32 fractional bits of a prime's root: a floating-point estimate, corrected with integer arithmetic. */
function fractionBits(root: number, prime: number, degree: number): number {
  const scaled = BigInt(prime) << BigInt(32 * degree)
  let exact = BigInt(Math.floor(root * 2 ** 32))
  while (exact ** BigInt(degree) > scaled) exact -= 1n
  while ((exact + 1n) ** BigInt(degree) <= scaled) exact += 1n
  return Number(exact & 0xffffffffn)
}

// The module's code. Instruction names follow the WebAssembly specification.

const I32 = 0x7f
const V128 = 0x7b
const OPCODES = {
  'v128.load': [0xfd, 0x00],
  'v128.store': [0xfd, 0x0b],
  'i8x16.shuffle': [0xfd, 0x0d],
  'v128.xor': [0xfd, 0x51],
  'v128.or': [0xfd, 0x50],
  'v128.bitselect': [0xfd, 0x52],
  'i32x4.shl': [0xfd, 0xab, 0x01],
  'i32x4.shr_u': [0xfd, 0xad, 0x01],
  'i32x4.add': [0xfd, 0xae, 0x01],
  'local.get': [0x20],
  'local.set': [0x21],
  'i32.const': [0x41],
  'i32.mul': [0x6c],
  end: [0x0b],
} as const

class Code {
  readonly bytes: number[] = []

  op(name: keyof typeof OPCODES, ...immediates: readonly number[]): this {
    this.bytes.push(...OPCODES[name], ...immediates)
    return this
  }

  get(local: number): this {
    return this.op('local.get', local)
  }

  set(local: number): this {
    return this.op('local.set', local)
  }

  constant(value: number): this {
    return this.op('i32.const', ...signed(value))
  }

  /** The number of the block times `strideBytes`. */
  blockOffset(strideBytes: number): this {
    return this.get(BLOCK).constant(strideBytes).op('i32.mul')
  }

  /** The vector at `address` plus the offset that is on the stack. */
  load(address: number): this {
    return this.op('v128.load', 0, ...unsigned(address))
  }

  /** Rotates the local to the right by `count` bits. */
  rotated(local: number, count: number): this {
    this.get(local).constant(count).op('i32x4.shr_u')
    this.get(local)
      .constant(32 - count)
      .op('i32x4.shl')
    return this.op('v128.or')
  }

  /** FIPS 180-4, 4.1.2: two rotations, and a third rotation or a shift. */
  sigma(local: number, [first, second, third]: readonly [number, number, number], isShift: boolean): this {
    this.rotated(local, first).rotated(local, second).op('v128.xor')
    if (isShift) this.get(local).constant(third).op('i32x4.shr_u')
    else this.rotated(local, third)
    return this.op('v128.xor')
  }
}

// Locals: the parameter, the state, and the last sixteen words of the message schedule, each for four lanes.
const BLOCK = 0
const STATE = 1
const SCHEDULE = 9
const SCRATCH = 25
const LOCAL_COUNT = 28

/** A module whose function `compress(block)` computes the state after that block from the state before it. */
function moduleBytes(): Uint8Array<ArrayBuffer> {
  const body = new Code()
  const wordBefore = (word: number) => body.blockOffset(STATE_BYTES).load(STATES_AT + word * VECTOR_BYTES)
  for (let word = 0; word < 8; word += 1) wordBefore(word).set(STATE + word)
  loadWords(body)
  for (let round = 0; round < ROUND_CONSTANTS.length; round += 1) addRound(body, round)
  for (let word = 0; word < 8; word += 1) {
    body.blockOffset(STATE_BYTES)
    wordBefore(word)
      .get(STATE + word)
      .op('i32x4.add')
    body.op('v128.store', 0, ...unsigned(STATES_AT + STATE_BYTES + word * VECTOR_BYTES))
  }
  body.op('end')

  const locals = [1, ...unsigned(LOCAL_COUNT), V128]
  const code = [...locals, ...body.bytes]
  const name = (text: string) => [text.length, ...new TextEncoder().encode(text)]
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, [1, 0x60, 1, I32, 0]),
    ...section(2, [1, ...name('e'), ...name('m'), 0x02, 0, 1]),
    ...section(3, [1, 0]),
    ...section(7, [1, ...name('compress'), 0x00, 0]),
    ...section(10, [1, ...unsigned(code.length), ...code]),
  ])
}

/** Reverses the bytes of each word, because the words of a message are big-endian. */
const SWAPPED = [3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12]

/** Loads a block's sixteen words, transposing from one vector per lane to one vector per word. */
function loadWords(body: Code): void {
  for (let quarter = 0; quarter < 4; quarter += 1) {
    for (let lane = 0; lane < LANES; lane += 1) {
      const address = INPUTS_AT + lane * LANE_BYTES + quarter * VECTOR_BYTES
      body.blockOffset(BLOCK_BYTES).load(address).blockOffset(BLOCK_BYTES).load(address)
      body.op('i8x16.shuffle', ...SWAPPED).set(SCRATCH + lane)
    }
    transpose(
      body,
      [0, 1, 2, 3].map((word) => SCHEDULE + 4 * quarter + word),
    )
  }
}

/** Transposes the 4×4 word matrix in the first four scratch locals. */
function transpose(body: Code, columns: readonly number[]): void {
  const words = (...indices: readonly number[]) =>
    indices.flatMap((index) => [0, 1, 2, 3].map((byte) => 4 * index + byte))
  const shuffled = (a: number, b: number, indices: readonly number[]) =>
    body
      .get(SCRATCH + a)
      .get(SCRATCH + b)
      .op('i8x16.shuffle', ...words(...indices))
  for (const [at, column] of columns.entries()) {
    // Words `at` of rows 0 and 1, then of rows 2 and 3, then both pairs.
    shuffled(0, 1, [at, 4 + at, at, 4 + at])
    shuffled(2, 3, [at, 4 + at, at, 4 + at])
    body.op('i8x16.shuffle', ...words(0, 1, 4, 5)).set(column)
  }
}

/** FIPS 180-4, 6.2.2. The working variables rotate by renumbering locals, without copies. */
function addRound(body: Code, round: number): void {
  const letter = (index: number) => STATE + ((index - round + 64) & 7)
  const [a, b, c, d] = [letter(0), letter(1), letter(2), letter(3)]
  const [e, f, g, h] = [letter(4), letter(5), letter(6), letter(7)]
  const word = (back: number) => SCHEDULE + ((round - back) & 15)
  if (round >= 16) {
    body.get(word(16)).sigma(word(15), [7, 18, 3], true).op('i32x4.add')
    body.get(word(7)).op('i32x4.add')
    body.sigma(word(2), [17, 19, 10], true).op('i32x4.add').set(word(16))
  }
  const own = SCHEDULE + (round & 15)
  // T1 = h + Σ1(e) + Ch(e, f, g) + K + W
  body.get(h).get(own).op('i32x4.add')
  body
    .constant(0)
    .load(round * VECTOR_BYTES)
    .op('i32x4.add')
  body.sigma(e, [6, 11, 25], false).op('i32x4.add')
  body.get(f).get(g).get(e).op('v128.bitselect').op('i32x4.add')
  body.set(SCRATCH)
  // d + T1 is the new e; T1 + Σ0(a) + Maj(a, b, c) the new a.
  body.get(d).get(SCRATCH).op('i32x4.add').set(d)
  body.get(SCRATCH).sigma(a, [2, 13, 22], false).op('i32x4.add')
  body.get(c).get(b).get(a).get(b).op('v128.xor').op('v128.bitselect').op('i32x4.add').set(h)
}

function section(id: number, content: readonly number[]): number[] {
  return [id, ...unsigned(content.length), ...content]
}

/** LEB128. */
function unsigned(value: number): number[] {
  const bytes: number[] = []
  let rest = value
  do {
    bytes.push((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0))
    rest >>>= 7
  } while (rest > 0)
  return bytes
}

function signed(value: number): number[] {
  const bytes: number[] = []
  let rest = value
  for (;;) {
    const low = rest & 0x7f
    rest >>= 7
    const isLast = (rest === 0 && (low & 0x40) === 0) || (rest === -1 && (low & 0x40) !== 0)
    bytes.push(isLast ? low : low | 0x80)
    if (isLast) return bytes
  }
}
