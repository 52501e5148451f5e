// In each event of 'docs/run/consortium.md', one company forgets one step. Either nobody gets in, or the status names the
// step. This file has the changes of members and what they affect, and consortium-forgetful-servers.test.ts the rest.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Consortium, lacksRestic } from '../support/consortium/consortium.ts'
import { dismiss, indexOf, shutOut } from '../support/consortium/events.ts'
import { cast, forgetting } from '../support/consortium/forgetting.ts'
import { lacksHosts } from '../support/manual/hosts.ts'

test('a company forgets a step of a change of members', {
  skip: lacksHosts() || lacksRestic(),
}, async (t) => {
  const consortium = await Consortium.open(t)
  const shows = (company: string, ...lines: string[]) =>
    consortium.server(company).type('diseq status', ...lines)
  consortium.skipBackups('anna', 'cleo', 'dan', 'dora')
  await consortium.chapter(t, 'the launch', () => consortium.launch())

  await consortium.chapter(t, 'a rotation: Cleo does not sign, and Dan does not submit', async () => {
    const steps = forgetting('cleo', 'validators sign', consortium.stepsOf('Rotate keys', cast))
    const [switching] = steps.splice(indexOf(steps, '--finish'), 1)
    assert(switching?.kind === 'commands')
    const [before = '', after = ''] = switching.text.split(/(?=^diseq validators submit)/m)
    await consortium.take(steps.slice(0, -1))
    await shows('cleo', 'request rotate the keys of dan; awaits "diseq validators sign …" (signed by …)')
    await shows('dan', 'request rotate the keys of dan; awaits "diseq keys --rotate --finish" …')
    await consortium.take([{ ...switching, text: before }])
    await shows('dan', 'DiseqValidatorDenied: …')
    await shows('dan', 'request …; awaits "diseq validators submit …" (signed by …)')
    await consortium.take([{ ...switching, text: after }, ...steps.slice(-1)])
  })

  await consortium.chapter(t, 'a theft: Cleo does not deny the key', async () => {
    const { nodeSeed } = consortium.server('dan')
    const steps = forgetting('cleo', 'access deny', consortium.stepsOf('A stolen key', cast))
    const { peerId } = await consortium.server('dan').status()
    await consortium.take(steps.splice(0, 1))
    await shows('anna', 'DiseqValidatorDenied: …')
    await consortium.take(steps)
    await consortium.untilRefused(nodeSeed, consortium.server('cleo'))
    consortium.outside.nodeSeeds.push(nodeSeed)
    consortium.outside.peerIds.push(peerId)
  })

  await consortium.chapter(t, 'an addition: Cleo does not sign', async () => {
    await consortium.addServer('dora')
    const steps = consortium.stepsOf('Add a company', { anna: 'anna', ben: 'ben', dora: 'dora' })
    await consortium.take(forgetting('cleo', 'validators sign', steps))
  })

  await consortium.chapter(t, 'a second node', async () => {
    await consortium.addServer('second')
    const steps = consortium.stepsOf('A second node for an application', {
      anna: 'dan',
      ben: 'ben',
      dan: 'anna',
    })
    await consortium.take(steps)
    consortium.secondOwner = 'dan'
  })

  await consortium.chapter(t, "an auditor: Anna does not name the token's owner", async () => {
    await consortium.server('anna').type('diseq accounts add auditor --read-only', 'diseq: …needs an owner…')
  })

  const dansKey = consortium.server('dan').nodeSeed
  const dansId = (await consortium.server('dan').status()).peerId
  // Ben's last backup lacks the denial.
  consortium.skipBackups('ben')
  const expelled = await dismiss(consortium, 'dan')

  await consortium.chapter(t, 'an expulsion: Cleo does not deny Dan, and Ben signs late', async () => {
    const written = consortium.stepsOf('Expel a company', cast).slice(0, -1)
    await consortium.take(forgetting('ben', 'validators sign', forgetting('cleo', 'access deny', written)))
    await shows('ben', 'DiseqValidatorDenied: …', 'Action: check that every node denies it…')
    await shows('ben', 'request remove dan; awaits "diseq validators sign …" (signed by …)')
    await consortium.take(written.slice(-1).map((step) => ({ ...step, who: ['ben'] })))
    await consortium.untilRefused(dansKey, consortium.server('cleo'))
  })

  await consortium.chapter(t, 'a lost server: Ben does not repeat the denial', async () => {
    await consortium.loseServer('ben')
    await consortium.take(consortium.stepsOf('A lost server', { dan: 'ben' }).slice(0, -1))
    const ben = consortium.server('ben')
    // The backup lacks the denial, although Dan owns an entry of its allowlist.
    assert.doesNotMatch(ben.read('var/lib/diseq/config.yaml'), new RegExp(`- ${dansId}`))
    for (const server of expelled) {
      await consortium.untilRefused(server.nodeSeed, ben)
      await shutOut(consortium, server)
    }
  })
})
