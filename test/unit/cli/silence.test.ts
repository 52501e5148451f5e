import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Command } from 'commander'
import { nodeOption } from '../../../src/cli/command.ts'
import { Silence } from '../../../src/cli/silence.ts'
import type { Terminal } from '../../../src/cli/terminal.ts'
import { FakeNode } from '../../support/api-node.ts'
import { fetchOf } from '../../support/chain-node.ts'

globalThis.fetch = fetchOf({ 'http://a': new FakeNode() })

/** The first note of a command that does this, and then nothing. */
async function firstNote(
  name: string,
  node: string,
  work: (terminal: Terminal) => unknown = () => undefined,
) {
  const noted = Promise.withResolvers<string>()
  const silence = new Silence({
    env: {},
    print: () => undefined,
    note: noted.resolve,
    progress: () => undefined,
    input: () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }) }),
    untilStopped: () => ({ signal: new Promise(() => undefined), forced: new Promise(() => undefined) }),
  })
  silence.watch(new Command(name).addOption(nodeOption()).setOptionValue('node', node), 1)
  work(silence.terminal)
  // A real command holds the process with whatever it waits for.
  const alive = setInterval(() => undefined, 1_000)
  return await noted.promise.finally(() => clearInterval(alive))
}

test('a silent command says what it waits for: a node, messages, its input or its own work', async () => {
  assert.equal(await firstNote('block', 'http://b'), 'Waiting for http://b: it has not responded yet.')
  assert.match(await firstNote('follow', 'http://a'), /^Waiting for messages from http:\/\/a: \w/)
  const read = (terminal: Terminal) => terminal.input()[Symbol.asyncIterator]().next()
  assert.match(await firstNote('send', 'http://a', read), /^Waiting for standard input/)
  const check = (terminal: Terminal) => terminal.progress('block 3 of 9')
  assert.equal(await firstNote('check', 'http://a', check), 'Still working: block 3 of 9')
})

test('a command that has spoken gets no such note', async () => {
  const note = await firstNote('check', 'http://a', (terminal) => {
    terminal.progress('block 3 of 9')
    terminal.print('a result')
    // Timers run in the order of their times.
    setTimeout(() => terminal.note('its own note'), 20)
  })
  assert.equal(note, 'its own note')
})
