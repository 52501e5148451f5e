// In each change of members of 'docs/run/consortium.md', one company forgets one step. Either nobody gets in, or the
// status names the step.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Consortium, founders } from '../support/consortium/consortium.ts'
import { dismiss, indexOf, shutOut } from '../support/consortium/events.ts'
import type { Server } from '../support/consortium/server.ts'
import { lacksHosts } from '../support/manual/hosts.ts'
import type { Step } from '../support/manual/steps.ts'
import { waitFor } from '../support/wait.ts'

const cast = { anna: 'anna', ben: 'ben', dan: 'dan' }

/** The steps, but this company omits the one with these words, or types `instead` for them. */
function forgetting(company: string, words: string, steps: readonly Step[], instead?: string): Step[] {
  const at = indexOf(steps, words)
  const step = steps[at]
  assert(step?.kind === 'commands' && step.who.includes(company))
  const others = { ...step, who: step.who.filter((name) => name !== company) }
  const own =
    instead === undefined ? [] : [{ ...step, who: [company], text: step.text.replace(words, instead) }]
  return steps.toSpliced(at, 1, ...[others, ...own].filter(({ who }) => who.length > 0))
}

test('a company forgets a step', { skip: lacksHosts() }, async (t) => {
  const consortium = await Consortium.open(
    t,
    new URL('../support/consortium/short-grace.mjs', import.meta.url),
  )
  const shows = (company: string, line: string) => consortium.server(company).type('diseq status', line)
  const untilRefused = (seed: string, at: Server) =>
    waitFor(
      'the grace period has ended',
      async () => (await consortium.dial(seed, [at]))[0]?.peer === 'refused',
    )
  consortium.skipBackups(...founders, 'dora')
  await consortium.chapter(t, 'the launch', () => consortium.launch())

  await consortium.chapter(t, 'a rotation: Cleo does not sign, and Dan does not submit', async () => {
    const steps = forgetting('cleo', 'validators sign', consortium.stepsOf('Rotate keys', cast))
    const [switching] = steps.splice(indexOf(steps, '--finish'), 1)
    assert(switching?.kind === 'commands')
    const [before = '', after = ''] = switching.text.split(/(?=^diseq validators submit)/m)
    await consortium.take(steps.slice(0, -1))
    await shows('cleo', 'request rotate the keys of dan; awaits "diseq validators sign …"')
    await consortium.take([{ ...switching, text: before }])
    await shows('dan', 'DiseqValidatorDenied: …')
    await shows('dan', 'request …; awaits "diseq validators submit …"')
    await consortium.take([{ ...switching, text: after }, ...steps.slice(-1)])
  })

  await consortium.chapter(t, 'a theft: Cleo does not deny the key', async () => {
    const { nodeSeed } = consortium.server('dan')
    const steps = forgetting('cleo', 'access deny', consortium.stepsOf('A stolen key', cast))
    const { peerId } = await consortium.server('dan').status()
    await consortium.take(steps.splice(0, 1))
    await shows('anna', 'DiseqValidatorDenied: …')
    await consortium.take(steps)
    await untilRefused(nodeSeed, consortium.server('cleo'))
    consortium.outside.nodeSeeds.push(nodeSeed)
    consortium.outside.peerIds.push(peerId)
  })

  await consortium.chapter(t, 'an addition: Cleo does not sign', async () => {
    await consortium.addServer('dora')
    const steps = consortium.stepsOf('Add a company', { anna: 'anna', ben: 'ben', dora: 'dora' })
    await consortium.take(forgetting('cleo', 'validators sign', steps))
  })

  await consortium.chapter(t, 'a second node: Ben does not name its owner', async () => {
    await consortium.addServer('second')
    const steps = consortium.stepsOf('A second node for an application', {
      anna: 'dan',
      ben: 'ben',
      dan: 'anna',
    })
    await consortium.take(forgetting('ben', ' --of dan', steps, ''))
    consortium.secondOwner = 'dan'
  })

  await consortium.chapter(
    t,
    "its owner's expulsion: Cleo does not deny him, and Ben signs late",
    async () => {
      const { peerId } = await consortium.server('second').status()
      const expelled = await dismiss(consortium, 'dan')
      const [ben, cleo] = [consortium.server('ben'), consortium.server('cleo')]
      const written = consortium.stepsOf('Expel a company', cast).slice(0, -1)
      await consortium.take(forgetting('ben', 'validators sign', forgetting('cleo', 'access deny', written)))
      await shows('ben', 'DiseqValidatorDenied: …')
      await shows('ben', 'request remove dan; awaits "diseq validators sign …"')
      await consortium.take(written.slice(-1).map((step) => ({ ...step, who: ['ben'] })))
      await shows('ben', `DiseqAccessUnconfirmed: …${peerId}…`)
      await ben.type(`diseq access remove ${peerId}`)
      for (const server of expelled) {
        for (const at of [ben, cleo]) await untilRefused(server.nodeSeed, at)
        await shutOut(consortium, server)
      }
    },
  )
})
