// A wall clock that a test can set and disks that it can slow down, shared by the nodes of one network.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fakeTimeLibrary, fakeTimeVariables, writeOffset } from '../../hostile/fake-time.ts'
import { defer, type TestScope } from '../scope.ts'

export class FaultyHost {
  /** Variables for its nodes. */
  readonly environment: NodeJS.ProcessEnv
  readonly #clock: string
  readonly #syncs: string

  constructor(scope: TestScope) {
    // LD_PRELOAD cannot name a path with spaces, which the usual temporary directory may have.
    const folder = mkdtempSync('/tmp/diseq-host-')
    defer(scope, () => rmSync(folder, { recursive: true }))
    const library = join(folder, 'slow-syncs.so')
    const source = join(import.meta.dirname, '../damage/slow-syncs.c')
    assert.equal(spawnSync('cc', ['-std=gnu23', '-shared', '-fPIC', '-o', library, source]).status, 0)
    this.#clock = join(folder, 'clock')
    this.#syncs = join(folder, 'syncs')
    this.setClock(0)
    const variables = fakeTimeVariables(this.#clock, `${fakeTimeLibrary()} ${library}`)
    this.environment = { ...variables, SLOW_SYNCS: this.#syncs }
  }

  setClock(offsetMs: number): void {
    writeOffset(this.#clock, offsetMs)
  }

  /** Delays each sync of a file whose path contains `part`. */
  slowSyncs(delayMs: number, part = '/'): void {
    writeFileSync(this.#syncs, `${delayMs} ${part}`)
  }

  repairDisks(): void {
    rmSync(this.#syncs, { force: true })
  }
}
