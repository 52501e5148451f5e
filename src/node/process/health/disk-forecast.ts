// Tracks free disk space and forecasts the days until a disk is full at the current rate.
import { statfs } from 'node:fs/promises'

interface DiskForecast {
  readonly freeBytes: number
  /** How fast free space shrinks; negative if it grows. Null during the first minutes. */
  readonly growthBytesPerDay: number | null
  /** Null if free space is not shrinking, and during the first minutes. */
  readonly daysLeft: number | null
}

interface Sample {
  readonly atMs: number
  readonly freeBytes: number
}

const sampleEveryMs = 60_000
/** Window of the estimate. Over a day, temporary files even out. */
const samplesMax = 24 * 60
/** Minimum window for a forecast. Over a shorter one, free space reflects database compaction rather than growth. */
const windowMinMs = 10 * 60_000
const dayMs = 86_400_000

/** Samples one disk's free space every minute, and forecasts when the disk will be full. */
export class Disk {
  readonly #freeBytes: () => Promise<number>
  readonly #now: () => number
  readonly #samples: Sample[] = []
  #timer: NodeJS.Timeout | undefined

  /** @param now monotonic time in milliseconds. */
  constructor(freeBytes: () => Promise<number>, now: () => number = () => performance.now()) {
    this.#freeBytes = freeBytes
    this.#now = now
  }

  start(): void {
    void this.sample()
    this.#timer = setInterval(() => void this.sample(), sampleEveryMs).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  async sample(): Promise<void> {
    const freeBytes = await this.#freeBytes().catch(() => undefined)
    if (freeBytes === undefined) return
    this.#samples.push({ atMs: this.#now(), freeBytes })
    if (this.#samples.length > samplesMax) this.#samples.shift()
  }

  get forecast(): DiskForecast {
    const [first] = this.#samples
    const last = this.#samples.at(-1)
    if (first === undefined || last === undefined)
      return { freeBytes: Number.MAX_SAFE_INTEGER, growthBytesPerDay: null, daysLeft: null }
    const tookMs = last.atMs - first.atMs
    const fellBytes = first.freeBytes - last.freeBytes
    const { freeBytes } = last
    if (tookMs < windowMinMs) return { freeBytes, growthBytesPerDay: null, daysLeft: null }
    const growthBytesPerDay = Math.round((fellBytes * dayMs) / tookMs)
    if (fellBytes <= 0) return { freeBytes, growthBytesPerDay, daysLeft: null }
    const daysLeft = (freeBytes * tookMs) / fellBytes / dayMs
    return { freeBytes, growthBytesPerDay, daysLeft: Math.round(daysLeft * 10) / 10 }
  }
}

/** Tracks the disks of several directories. The database may be on its own disk, and either one can fill up. */
export class Disks {
  readonly #disks: readonly Disk[]

  constructor(disks: readonly Disk[]) {
    this.#disks = disks
  }

  static of(folders: readonly string[]): Disks {
    const freeIn = (folder: string) => async () => {
      const { bavail, bsize } = await statfs(folder)
      return bavail * bsize
    }
    return new Disks(folders.map((folder) => new Disk(freeIn(folder))))
  }

  start(): void {
    for (const disk of this.#disks) disk.start()
  }

  stop(): void {
    for (const disk of this.#disks) disk.stop()
  }

  /** The disk that will be full first, in whole days. If none is filling up, the one with the least free space. */
  get firstToFill(): DiskForecast {
    const { daysLeft, ...disk } = this.#first
    return { ...disk, daysLeft: daysLeft && Math.floor(daysLeft) }
  }

  get #first(): DiskForecast {
    const daysOf = ({ daysLeft }: DiskForecast) => daysLeft ?? Number.MAX_VALUE
    return this.#disks
      .map(({ forecast }) => forecast)
      .reduce((a, b) => ((daysOf(a) - daysOf(b) || a.freeBytes - b.freeBytes) <= 0 ? a : b))
  }

  /** The minimum free space and the minimum time left across all disks. */
  get forecast(): Omit<DiskForecast, 'growthBytesPerDay'> {
    const freeBytes = Math.min(...this.#disks.map(({ forecast }) => forecast.freeBytes))
    return { freeBytes, daysLeft: this.#first.daysLeft }
  }
}
