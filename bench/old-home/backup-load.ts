// Measures how much a backup disturbs a node that takes 100 messages/s.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { MeasuredNode } from './measured-node.ts'

const messageEveryMs = 10

/** @param args Node's arguments for the backup. @returns its duration, and the longest time without a new final message. */
export async function backUpUnderLoad(node: MeasuredNode, args: readonly string[]): Promise<string> {
  const startMs = performance.now()
  let [finalMs, gapMs] = [startMs, 0]
  const onFinal = () => {
    gapMs = Math.max(gapMs, performance.now() - finalMs)
    finalMs = performance.now()
  }
  const errors: unknown[] = []
  const sent: Promise<unknown>[] = []
  const timer = setInterval(
    () => sent.push(node.finalize().then(onFinal, (error) => errors.push(error))),
    messageEveryMs,
  )
  await promisify(execFile)(process.execPath, args).finally(() => clearInterval(timer))
  const seconds = (performance.now() - startMs) / 1_000
  await Promise.all(sent)
  if (errors.length > 0) throw errors[0]
  return `${seconds.toFixed(1)} s, ${sent.length} messages, longest gap between blocks ${gapMs.toFixed(0)} ms`
}
