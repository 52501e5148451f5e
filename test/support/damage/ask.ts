// A damaged node may fail a request, but must not give a wrong answer.
import assert from 'node:assert/strict'
import type { NodeProcess } from '../node-process.ts'

/** A request, and whether a reply's body is the right one. */
export interface Question {
  readonly path: string
  readonly isRight: (body: unknown) => boolean
}

/** Asks every question. @returns the paths that got an error. @throws if an answer is wrong. */
export async function ask(
  node: Pick<NodeProcess, 'url' | 'tail'>,
  questions: readonly Question[],
): Promise<string[]> {
  const failed: string[] = []
  for (const { path, isRight } of questions) {
    const reply = await fetch(`${node.url}${path}`)
      .then(async (response) => ({ status: response.status, text: await response.text() }))
      .catch(() => ({ status: 503, text: '' }))
    const { status, text } = reply
    // A page that says that more follows is not a shorter answer.
    if (status >= 500 || text.includes('"isEnd":false')) failed.push(path)
    else
      assert(
        status === 200 && isRight(JSON.parse(text)),
        `${path}: ${status} ${text.slice(0, 300)}\n${node.tail(20)}`,
      )
  }
  return failed
}
