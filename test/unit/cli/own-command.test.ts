import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commandFor, ownCommand } from '../../../src/cli/own-command.ts'

test('printed commands run this program from any folder', () => {
  const cases = [
    ['/home/anna/my clone/dist/cli/own-command.js', "cd '/home/anna/my clone' && npx diseq"],
    ['/home/anna/app/node_modules/diseq/dist/cli/own-command.js', 'cd /home/anna/app && npx diseq'],
    ['/usr/local/lib/node_modules/diseq/dist/cli/own-command.js', 'diseq'],
  ] as const
  const isThere = (path: string) => path.startsWith('/home')
  for (const [file, command] of cases) assert.equal(ownCommand(file, isThere), command)
})

test('who came through npx is given a command for npx, with the whole path of the home', () => {
  assert.equal(commandFor('start --home', 'a b', {}), "diseq start --home 'a b'")
  assert.match(
    commandFor('start --home', 'a b', { npm_command: 'exec' }),
    /^cd .* && npx diseq start --home '\/.*\/a b'$/,
  )
})
