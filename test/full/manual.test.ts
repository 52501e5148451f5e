// People follow the manual, command by command, and get the output that it shows. The pages for operators are read in
// the order of a network's life, by people with a machine each. procedures/ has all other procedures.
import { test } from 'node:test'
import { Clients } from '../support/manual/clients.ts'
import { Manual } from '../support/manual/manual.ts'
import { lacksPython } from '../support/python.ts'

const closed = { words: { '--chain': '--closed --chain' } }

// python-package.test.ts follows the whole README, whose Python program needs the package registry.
test('the README does what it says', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('README.md', 'Quick start')
  await manual.follow('README.md', 'TypeScript')
})

test('the tutorial does what it says', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('docs/tutorial.md')
})

test('programs of the manual send, follow and verify, and the simulator runs', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.machine('reader').type('npm start', { shown: [], place: 'before' })
  await manual.follow('docs/guides/client-guide.md')
  await manual.follow('docs/guides/signed-messages.md')
  await manual.follow('docs/guides/reading.md')
  await manual.follow('docs/guides/http.md')
  await manual.follow('docs/guides/importing.md')
  await manual.follow('docs/guides/sealed-messages.md')
  await manual.follow('docs/internals/reliability.md')
  await manual.follow('docs/guides/auction.md')
})

test('two companies keep an audit log, and an auditor checks it', {
  skip: lacksPython(),
}, async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('docs/guides/audit-log.md')
})

test('two customers share a network, one exceeds its quota and one is revoked', async (t) => {
  const manual = await Manual.open(t, { people: ['anna'] })
  await manual.follow('docs/run/join.md', 'Launch an open network', closed)
  await manual.follow('docs/run/accounts.md')
})

test('the page for rollups does what it says, but for the commands of the rollup', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('docs/guides/rollups.md')
  await manual.follow('docs/reference/blob-api.md')
})

test('a contract on Ethereum accepts a message', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('docs/guides/ethereum.md')
})

test('four operators begin a network, one joins, one leaves, and eras begin', async (t) => {
  const manual = await Manual.open(t, { people: ['anna', 'ben', 'cleo', 'dan', 'dora', 'emil'] })
  await manual.follow('docs/run/join.md', 'Launch an open network')
  await manual.machine('anna').type('diseq send --wait first', { shown: [], place: 'after the launch' })
  await manual.follow('docs/run/monitoring.md')
  await manual.follow('docs/run/join.md', '')
  await manual.follow('docs/run/join.md', 'Checkpoints')
  await manual.follow('docs/run/validators.md')
  await manual.follow('docs/run/pruning.md', 'Enabling eras')
  await manual.sign(['ben', 'cleo', 'dora'])
  await new Clients(manual).untilStatus(manual.machine('anna'), ({ eraBlocks }) => eraBlocks === 100_000)
  await manual.follow('docs/run/pruning.md', 'Pruning')
})

test('a closed network admits a listed follower', async (t) => {
  const manual = await Manual.open(t, { people: ['anna', 'ben', 'dora'] })
  await manual.follow('docs/run/join.md', 'Launch an open network', closed)
  await manual.follow('docs/run/permissioned.md')
})

test('an installed command names its version', async (t) => {
  const manual = await Manual.open(t, { people: ['server'] })
  await manual.follow('docs/run/install.md')
})
