// Lets a real node prune after some 140 blocks, where users wait for 20,000: two constants are replaced while it loads.
import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context)
    if (!/\/sequencing\/(parameters|history)\.[jt]s$/.test(url)) return loaded
    const text = Buffer.from(loaded.source).toString()
    const source = text.replace(/(?<=(shortestEra|pruningDelayBlocks) = )[\d_]+/, '8')
    assert.notEqual(source, text, `${url} lacks the constant`)
    return { ...loaded, source }
  },
})
