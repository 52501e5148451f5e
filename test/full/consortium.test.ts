// A consortium's first year. Its companies follow 'docs/run/launch.md' and 'docs/run/consortium.md' as written, on hosts that
// find each other by name, under load and across eras. Cleo launches with the last release, and upgrades during the year.
// After each event, revoked tokens are refused, and every node's new message is final. The soak run has every event, in an order that the seed draws.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Random } from '../../src/simulation/world/random.ts'
import {
  Consortium,
  eventsPage,
  founders,
  lacksRestic,
  launchPage,
} from '../support/consortium/consortium.ts'
import { events } from '../support/consortium/events.ts'
import { cast } from '../support/consortium/forgetting.ts'
import { followGuide, prepareGuides } from '../support/consortium/guides.ts'
import { isLong } from '../support/extent.ts'
import { lacksHosts } from '../support/manual/hosts.ts'
import { root, type Step, stepsOf } from '../support/manual/steps.ts'
import { isCommitMissing, lastRelease, unpackRelease } from '../support/programs/earlier-release.ts'
import { lacksPythonClient } from '../support/python.ts'
import { testSeed } from '../support/seed.ts'

type EventName = keyof typeof events

/** Each with the companies that play Anna, Ben and Dan. */
const shortYear: Partial<Record<EventName, string[]>> = {
  'a customer gets a follower': ['anna', 'ben', 'dan'],
  'a company is added': ['anna', 'ben', 'dan'],
  'a company is expelled, and keeps its node running': ['anna', 'ben', 'dan'],
  'a company upgrades': ['cleo', 'ben', 'anna'],
  'a token is revoked, and the server is rolled back to a snapshot from before': ['anna', 'ben', 'cleo'],
  'an auditor reads': ['ben', 'anna', 'cleo'],
  'a disk fills up': ['anna', 'ben', 'cleo'],
  'a key is rotated': ['dora', 'cleo', 'ben'],
  'a server is lost': ['anna', 'ben', 'cleo'],
}

const textOf = (page: string) => readFileSync(join(root, page), 'utf8')

/** Without `diseq service`, which sets up the server. */
function commandCount(steps: readonly Step[], ...names: string[]): number {
  const typed = names.flatMap((name) =>
    steps.map((step) => (step.kind === 'commands' && step.who.includes(name) ? step.text : '')),
  )
  return typed.join('').match(/^diseq (?!service)/gm)?.length ?? 0
}

test('the launch page has at most 1,200 words, and takes each company at most six diseq commands', () => {
  assert(textOf(launchPage).split(/\s+/).length <= 1_200)
  for (const name of founders) assert(commandCount(stepsOf(launchPage), name) <= 6, name)
})

test('a launch takes each company at most 15 commands of any kind, and a lost server at most 8', () => {
  const count = (steps: readonly Step[], name: string) =>
    steps.flatMap((step) =>
      step.kind === 'commands' && step.who.includes(name) ? step.text.trim().split(/(?<!\\)\n|&&|;/) : [],
    ).length
  for (const name of founders) assert(count(stepsOf(launchPage), name) <= 15, name)
  assert(count(stepsOf(eventsPage, 'A lost server'), 'dan') <= 8)
})

test('an event takes each company at most five diseq commands, and ends with a check', () => {
  const [, ...headings] = textOf(eventsPage).match(/(?<=^## ).*/gm) ?? []
  for (const heading of headings) {
    const before = heading === 'Two lost servers' ? stepsOf(eventsPage, 'A lost server').slice(0, -1) : []
    const steps = [...before, ...stepsOf(eventsPage, heading)]
    for (const name of [...founders, 'dora'])
      assert(commandCount(steps, name, 'second') <= 5, `${heading}: ${name}`)
    const last = steps.at(-1)
    assert(last?.kind === 'commands' && last.output.length > 0, heading)
  }
})

test('a change of members takes one command at each other company, and no file but a record and the chain', () => {
  const limits = [
    { heading: 'Add a company', main: ['anna', 'dora'], mainMax: 6, files: ['dora.json'] },
    { heading: 'Expel a company', main: ['anna'], mainMax: 2, files: [] },
    { heading: 'Rotate keys', main: ['dan'], mainMax: 7, files: [] },
    { heading: 'A second node for an application', main: ['anna', 'second'], mainMax: 4, files: [] },
  ]
  for (const { heading, main, mainMax, files } of limits) {
    // Without a new server's set-up, the check, and the denial of one who cannot wait.
    const steps = stepsOf(eventsPage, heading)
      .filter(({ place }) => place.startsWith(eventsPage))
      .slice(0, -1)
    const linesOf = (name: string) =>
      steps
        .flatMap((step) =>
          step.kind === 'commands' && step.who.includes(name) ? step.text.trim().split('\n') : [],
        )
        .filter((line) => !line.includes('access deny'))
    assert(main.flatMap(linesOf).length <= mainMax, heading)
    for (const name of ['anna', 'ben', 'cleo'].filter((each) => !main.includes(each)))
      assert.equal(linesOf(name).length, 1, `${heading}: ${name}`)
    const received = [...founders, 'dora'].flatMap((name) => {
      const text = linesOf(name).join('\n')
      return (text.match(/[\w.]+\.json/g) ?? []).filter((file) => !text.includes(`> ${file}`))
    })
    assert.deepEqual(received, files, heading)
  }
})

test('a consortium gets through its first year, and nobody else gets in', {
  skip:
    lacksHosts() ||
    lacksRestic() ||
    lacksPythonClient() ||
    (isCommitMissing(lastRelease) && 'the history lacks the last release'),
}, async (t) => {
  const consortium = await Consortium.open(t)
  const chapter = (title: string, act: () => Promise<void>) => consortium.chapter(t, title, act)

  // The gate makes one backup, with the last release. When Cleo needs it, it is outdated, and has a token that she has revoked.
  if (!isLong) consortium.skipBackups('anna', 'ben', 'dan', 'dora')
  await chapter('four companies launch a network', async () => {
    const [installing = assert.fail(), ...steps] = stepsOf(launchPage)
    await consortium.take([installing])
    consortium.manual.machine('cleo').installRelease(unpackRelease(lastRelease))
    await consortium.launch(steps)
    assert.equal((await consortium.server('ben').send('forged', { namespace: 'anna/orders' })).status, 403)
  })
  if (!isLong) consortium.skipBackups('cleo')

  const random = new Random(testSeed)
  for (const name of (isLong ? random.shuffle(Object.keys(events)) : Object.keys(shortYear)) as EventName[]) {
    const [anna = '', ben = '', dan = ''] = (!isLong && shortYear[name]) || random.shuffle(consortium.members)
    await chapter(`${name} (${anna}, ${ben}, ${dan})`, () => events[name](consortium, { anna, ben, dan }))
  }
  if (consortium.servers.get('cleo')?.machine.hasEarlierRelease)
    await chapter('Cleo upgrades last', () =>
      events['a company upgrades'](consortium, { ...cast, anna: 'cleo' }),
    )
  consortium.load.stop()
  t.diagnostic(consortium.load.summary)
  for (const { machine } of consortium.outside.nodes) await machine.close()

  const server = await consortium.archive()
  const guide = (page: string, part?: string) =>
    t.test(`${page} works with a company's token`, () => followGuide(server, page, part))
  prepareGuides(server)
  await guide('README.md', 'Send and consume')
  await guide('docs/guides/replicated-application.md', 'Write one')
  if (isLong) {
    await guide('docs/guides/auction.md')
    await guide('docs/guides/private-data.md')
    for (const part of ['Rebuild into a new file', 'Snapshots and pruning', 'Add a namespace'])
      await guide('docs/guides/replicated-application.md', part)
    // The other guides have namespaces of their own. That on testing starts its own networks.
    const { name } = await server.json<{ name: string }>('/v1/account')
    await server.type(`diseq accounts set ${name} --all-namespaces --home /var/lib/diseq`)
    await server.type(
      "echo 'blobApi: 127.0.0.1:26658' >> /var/lib/diseq/config.yaml\nsystemctl restart diseq",
    )
    await server.type('diseq status --home /var/lib/diseq', 'voting key signing')
    // An inbox needs a quorum that keeps all history. A company that joins from a pruned copy is the second that prunes.
    const statuses = await Promise.all(consortium.members.map((name) => consortium.server(name).status()))
    const canAttestInbox = statuses.filter(({ history = 'all' }) => history !== 'all').length <= 1
    for (const name of [
      'client-guide',
      'python',
      'reading',
      'signed-messages',
      'sealed-messages',
      'audit-log',
      ...(canAttestInbox ? ['ethereum'] : []),
      'rollups',
    ])
      await guide(`docs/guides/${name}.md`)
    await guide('docs/guides/replicated-application.md', 'A whole service')
  }

  await t.test(
    "only an explicit setting opens a node, which also shows that the outsider's attempts can succeed",
    async () => {
      await server.machine.close()
      await server.type('diseq start --home /var/lib/diseq --permissioned off')
      const [attempt] = await consortium.dial('07'.repeat(32), [server])
      assert.equal(attempt?.peer, 'admitted', consortium.refusals)
      const other = consortium.members.map((name) => consortium.server(name)).find((each) => each !== server)
      await other?.type('diseq status --home /var/lib/diseq', 'DiseqValidatorOpen: … not closed: …')
    },
  )
})
