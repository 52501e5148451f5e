import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Sandbox } from './sandbox.ts'

const writer = fileURLToPath(new URL('writer.ts', import.meta.url))

/** Sends messages with the token in app.token. @returns what ends that, and checks that each acknowledged one is final once. */
export function startLoad(t: TestContext, sandbox: Sandbox, url: string): () => Promise<void> {
  const child = sandbox.start(`exec "${process.execPath}" "${writer}" ${url} app.token`)
  return async () => {
    child.process.stdin?.end()
    assert.equal(await child.ended, 0, child.output)
    const { acknowledged, wrong } = JSON.parse(child.out)
    assert.deepEqual(wrong, [])
    assert.ok(acknowledged > 0)
    t.diagnostic(`${acknowledged} acknowledged messages are final once`)
  }
}
