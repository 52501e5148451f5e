// The events of docs/run/consortium.md: what happens to the companies, and what the page's prose tells them to do.
import assert from 'node:assert/strict'
import { parse } from 'yaml'
import type { Step } from '../manual/steps.ts'
import { waitFor } from '../wait.ts'
import type { Consortium } from './consortium.ts'
import type { Server } from './server.ts'

/** The companies that play the page's parts. */
type Cast = Readonly<Record<'anna' | 'ben' | 'dan', string>>
type Event = (consortium: Consortium, cast: Cast) => Promise<void>

export const events = {
  async 'a company is added'(consortium, { anna, ben }) {
    await consortium.addServer('dora')
    await consortium.take(consortium.stepsOf('Add a company', { anna, ben, dora: 'dora' }))
    await untilAllAttest(consortium)
  },

  async 'a company is expelled, and keeps its node running'(consortium, cast) {
    const expelled = await dismiss(consortium, cast.dan)
    const steps = consortium.stepsOf('Expel a company', cast)
    await consortium.take(steps.slice(0, 1))
    // A customer takes no part, so its follower learns the denial from the validators.
    const customer = consortium.servers.get('acme')
    if (customer !== undefined) await consortium.untilRefused(expelled[0]?.nodeSeed ?? '', customer)
    for (const server of expelled) await consortium.load.trespass(server)
    await consortium.take(steps.slice(1))
    for (const server of expelled) await shutOut(consortium, server)
    await untilAllAttest(consortium)
  },

  async 'a token leaks'(consortium, cast) {
    consortium.outside.tokens.push(consortium.server(cast.anna).token)
    await consortium.take(consortium.stepsOf('A leaked token', cast))
  },

  async 'a key is rotated'(consortium, cast) {
    const steps = await rotationSteps(consortium, 'Rotate keys', cast)
    await consortium.take(steps.splice(0, indexOf(steps, '--finish')))
    // Until the switch, nothing has cost the network its fault tolerance.
    await consortium.server(cast.anna).type('diseq status', '…All validators online…')
    assert(await consortium.load.send(consortium.server(cast.dan)))
    await consortium.take(steps)
    await untilAllAttest(consortium)
  },

  async 'a backup is stolen, and the thief runs it'(consortium, cast) {
    await noteFormerKey(consortium, consortium.server(cast.dan))
    const steps = await rotationSteps(consortium, 'A stolen key', cast)
    const thief = await consortium.reach('thief')
    thief.machine.write('backup.password', consortium.server(cast.dan).read('etc/diseq/backup.password'))
    const restoring = consortium.stepsOf('A lost server', cast)
    for (const step of restoring.slice(0, indexOf(restoring, 'service install')))
      await consortium.manual.take({ ...step, who: ['thief'] })
    await thief.type('diseq access confirm')
    await thief.type('diseq start')
    await waitFor('another company has an alarm', async () => {
      const { alarms = [] } = await consortium.server(cast.anna).status()
      return alarms.some(({ name }) => name === 'DiseqDuplicatePeer')
    })
    await consortium.take(steps.splice(indexOf(steps, 'access deny'), 1))
    await consortium.load.trespass(thief)
    // Only its own disk has this message, in a batch that the denied key has signed. A pruning node refuses it once it
    // is cut off, because state sync would drop it.
    const { history = 'all' } = await consortium.server(cast.dan).status()
    assert((await consortium.load.send(consortium.server(cast.dan))) || history !== 'all')
    consortium.outside.nodes.push(thief)
    await events['a token leaks'](consortium, { ...cast, anna: cast.dan })
    await consortium.take(steps)
    await untilAllAttest(consortium)
  },

  async 'a server is lost'(consortium, { dan }) {
    await consortium.loseServer(dan)
    await restore(consortium, dan)
    await consortium.take(consortium.stepsOf('A lost server', { dan }).slice(-1))
  },

  async 'a token is revoked, and the server is rolled back to a snapshot from before'(consortium, cast) {
    const server = consortium.server(cast.dan)
    const files = 'var etc app.token'
    // Earlier releases hold nothing.
    if (server.machine.hasEarlierRelease)
      await events['a company upgrades'](consortium, { ...cast, anna: cast.dan })
    await server.type(`systemctl stop diseq\nmkdir snapshot; cp -a ${files} snapshot\nsystemctl start diseq`)
    const revoked = server.token
    await events['a token leaks'](consortium, { ...cast, anna: cast.dan })
    await consortium.assertWell()

    await server.machine.interrupt('SIGKILL')
    await consortium.load.forgive(server)
    await server.type(`rm -r ${files}; mv snapshot/* .; rmdir snapshot`)
    const [resuming, ...confirming] = consortium.stepsOf('A rolled-back server', cast)
    // A held token gets 503, where `consortium.take` expects 401.
    await consortium.manual.take(resuming ?? assert.fail())
    await server.type('diseq status', `DiseqAccessUnconfirmed: …account ${cast.dan}…`)
    await waitFor('the revoked token is held', async () => {
      const replies = [
        await server.call('/v1/blocks/latest', revoked),
        await server.send('', { token: revoked }),
      ]
      assert.deepEqual(
        replies.map(({ status }) => status),
        [503, 503],
      )
      return replies.every(({ body }) => body.includes('has yet to confirm this token'))
    })
    await repeatRevocation(consortium, cast.dan)
    await consortium.take(confirming)
  },

  async 'two servers are lost'(consortium, { ben: cleo, dan }) {
    await Promise.all([cleo, dan].map((name) => consortium.loseServer(name)))
    await Promise.all([cleo, dan].map((name) => restore(consortium, name)))
    // Polling by command for minutes would cost more than the nodes do.
    const until = (name: string, reason: RegExp) =>
      waitFor(`${name}: ${reason}`, async () =>
        reason.test((await consortium.server(name).status()).signing?.reason ?? ''),
      )
    const steps = consortium.stepsOf('Two lost servers', { cleo, dan })
    await until(dan, /--now/)
    const { alarms = [] } = await consortium.server(dan).status()
    assert.match(
      alarms.map(({ problem }) => problem).join(),
      /diseq signing resume --now/,
      'an alarm names the step',
    )
    await consortium.take(steps.slice(0, -1))
    for (const name of [dan, cleo]) await until(name, /^signing$/)
    await consortium.take(steps.slice(-1))
  },

  async 'an application gets a second node'(consortium, cast) {
    await consortium.addServer('second')
    await consortium.take(consortium.stepsOf('A second node for an application', cast))
    consortium.secondOwner = cast.anna
  },

  async 'a customer gets a follower'(consortium, cast) {
    await consortium.addServer('acme')
    await consortium.take(consortium.stepsOf('A customer with a follower', cast))
    assert.equal((await consortium.server('acme').send('forged', { namespace: 'anna/orders' })).status, 403)
  },

  async 'an auditor reads'(consortium, cast) {
    const server = consortium.server(cast.anna)
    await consortium.take(consortium.stepsOf('An auditor', cast))
    assert.equal((await server.call('/v1/blocks/latest', server.read('auditor.token'))).status, 200)
    await server.type('diseq accounts remove auditor')
    consortium.outside.tokens.push(server.read('auditor.token'))
  },

  async 'a company upgrades'(consortium, cast) {
    await consortium.take(consortium.stepsOf('An upgrade', cast))
  },

  async 'a disk fills up'(consortium, cast) {
    const server = consortium.server(cast.ben)
    await consortium.take(consortium.stepsOf('A filling disk', cast))
    await waitFor('the node has pruned', async () => {
      await consortium.load.send(server)
      return (await server.call('/v1/blocks/1')).status === 410
    })
    const read =
      'diseq follow --light --genesis genesis.json --home /var/lib/diseq --namespace shared/load --to latest'
    await server.type(read, 'diseq: …start later with "from"…')
  },
} satisfies Record<string, Event>

export function indexOf(steps: readonly Step[], words: string): number {
  const index = steps.findIndex((step) => step.kind === 'commands' && step.text.includes(words))
  assert(index >= 0, `no step has "${words}"`)
  return index
}

/** Takes a company's servers, with its second node, out of the consortium. They keep running. */
export async function dismiss(consortium: Consortium, company: string): Promise<Server[]> {
  const names = company === consortium.secondOwner ? [company, 'second'] : [company]
  const servers = names.map((name) => consortium.server(name))
  for (const name of names) consortium.servers.delete(name)
  for (const server of servers) await consortium.load.forgive(server)
  return servers
}

/** From now on, every check demands that this server gets in nowhere. */
export async function shutOut(consortium: Consortium, server: Server): Promise<void> {
  const { outside } = consortium
  // Nobody has to deny a second node, even after a restore.
  if (server.machine.name === 'second') outside.nodeSeeds.push(server.nodeSeed)
  else await noteFormerKey(consortium, server)
  outside.tokens.push(server.token)
  outside.nodes.push(server)
}

export async function noteFormerKey({ outside }: Consortium, server: Server): Promise<void> {
  outside.nodeSeeds.push(server.nodeSeed)
  outside.peerIds.push((await server.status()).peerId)
}

/** Three validators first make two of them a quorum. */
async function rotationSteps(consortium: Consortium, heading: string, cast: Cast): Promise<Step[]> {
  const steps = consortium.stepsOf(heading, cast)
  if (consortium.members.length > 3) return steps
  await consortium.take(consortium.stepsOf('With three validators', cast))
  const propose = `propose --power ${cast.anna}=1 ${cast.ben}=1`
  return steps.map((step) =>
    step.kind === 'commands' ? { ...step, text: step.text.replace('propose', propose) } : step,
  )
}

/** Up to the check. Before the start, the operator repeats the denials and the revocation that the backup lacks. */
async function restore(consortium: Consortium, dan: string): Promise<void> {
  const server = consortium.server(dan)
  const steps = consortium.stepsOf('A lost server', { dan }).slice(0, -1)
  await consortium.take(steps.splice(0, indexOf(steps, 'service install')))
  const { denylist = [] } = parse(server.read('var/lib/diseq/config.yaml'))
  const missing = consortium.outside.peerIds.filter((id) => !denylist.join().includes(id))
  if (missing.length > 0) await server.type(`diseq access deny ${missing.join(' ')} --home /var/lib/diseq`)
  await repeatRevocation(consortium, dan)
  await consortium.take(steps)
}

/** If an old copy has brought a revoked token back. */
async function repeatRevocation(consortium: Consortium, anna: string): Promise<void> {
  if (consortium.outside.tokens.includes(consortium.server(anna).token))
    await consortium.take(consortium.stepsOf('A leaked token', { anna }).slice(0, -1))
}

async function untilAllAttest(consortium: Consortium): Promise<void> {
  const server = await consortium.archive()
  const attesters = 'diseq attest --attesters --genesis genesis.json --home /var/lib/diseq || true'
  await waitFor('all validators attest', async () => {
    const printed = await server.type(attesters)
    if (printed.includes(`Listed voting power: ${consortium.members.length};`)) return true
    throw new Error(printed)
  })
}
