// Tracks free disk space and forecasts the days until a disk is full at the current rate.
import { statfs } from 'node:fs/promises'

export interface DiskForecast {
  readonly freeBytes: number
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
      return { freeBytes: Number.MAX_SAFE_INTEGER, daysLeft: null }
    const tookMs = last.atMs - first.atMs
    const fellBytes = first.freeBytes - last.freeBytes
    if (tookMs < windowMinMs || fellBytes <= 0) return { freeBytes: last.freeBytes, daysLeft: null }
    const daysLeft = (last.freeBytes * tookMs) / fellBytes / dayMs
    return { freeBytes: last.freeBytes, daysLeft: Math.round(daysLeft * 10) / 10 }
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

  /** The minimum free space and the minimum time left across all disks. */
  get forecast(): DiskForecast {
    const forecasts = this.#disks.map(({ forecast }) => forecast)
    const days = forecasts.flatMap(({ daysLeft }) => daysLeft ?? [])
    return {
      freeBytes: Math.min(...forecasts.map(({ freeBytes }) => freeBytes)),
      daysLeft: days.length === 0 ? null : Math.min(...days),
    }
  }
}
