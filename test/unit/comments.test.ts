// Comments name the thing first, then who acts, then the verb (CONTRIBUTING.md, "How we write"). A reader of "What peers
// told last" or "Of the last block" has to guess the thing.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const repository = fileURLToPath(new URL('../..', import.meta.url))
const folders = ['src', 'bench', 'scripts', 'examples', 'test']

const vague = /^\s*(\/\/|\/?\*\*?) *(What|Of|Who|Where) /
const commentText = /^\s*(\/\/|\/?\*).*\w/

/** First lines of comments that begin with What, Of, Who or Where. */
function vagueBeginnings(text: string): string[] {
  const lines = text.split('\n')
  return lines.filter((line, index) => vague.test(line) && !commentText.test(lines[index - 1] ?? ''))
}

function sourceFiles(folder: string): string[] {
  return readdirSync(join(repository, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.(tsx?|m?js)$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => !path.includes('node_modules'))
}

test('comments begin with the thing that they are about', () => {
  const found = folders
    .flatMap(sourceFiles)
    .flatMap((path) =>
      vagueBeginnings(readFileSync(path, 'utf8')).map(
        (line) => `${relative(repository, path)}: ${line.trim()}`,
      ),
    )
  assert.deepEqual(found, [])
})

test('a comment that begins with What, Of, Who or Where is found', () => {
  const text = [
    '/** Where it is. */',
    'let a',
    '  // Peers that told it.',
    '  // Who did not is left out.',
  ].join('\n')
  assert.deepEqual(vagueBeginnings(text), ['/** Where it is. */'])
})

/** Words that a reader has to think about. Say who acts, or use the plain verb: prune, start over. */
const unclear = /\b(whoever|anew|lets? go|letting go|all the same|of before|takes itself for)\b/i
/** Comments that still have one of them. It may only fall. */
const unclearMax = 3

test('comments use plain words', () => {
  const found = folders.flatMap(sourceFiles).flatMap((path) =>
    readFileSync(path, 'utf8')
      .split('\n')
      .filter((line) => /^\s*(\/\/|\/?\*)/.test(line) && unclear.test(line))
      .map((line) => `${relative(repository, path)}: ${line.trim()}`),
  )
  assert.ok(found.length <= unclearMax, `${found.length} comments are unclear:\n${found.join('\n')}`)
})
