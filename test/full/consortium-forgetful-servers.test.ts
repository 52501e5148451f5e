// The events of 'docs/run/consortium.md' that consortium-forgetful.test.ts leaves out. In each, one company forgets one
// step. Either nobody gets in, or the status names the step.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Consortium, lacksRestic } from '../support/consortium/consortium.ts'
import { dismiss, events, indexOf, shutOut } from '../support/consortium/events.ts'
import { cast, forgetting } from '../support/consortium/forgetting.ts'
import { lacksHosts } from '../support/manual/hosts.ts'

test('a company forgets a step on its server', { skip: lacksHosts() || lacksRestic() }, async (t) => {
  const consortium = await Consortium.open(t)
  const shows = (company: string, line: string) => consortium.server(company).type('diseq status', line)
  /** Up to the check, without this line. Resolves with the function that makes up for it. */
  const takeWithout = async (heading: string, company: string, line: string) => {
    const steps = consortium.stepsOf(heading, cast)
    const forgotten = { ...(steps[indexOf(steps, line)] ?? assert.fail()), text: line }
    await consortium.take(forgetting(company, line, steps.slice(0, -1), ''))
    return () => consortium.take([forgotten, ...steps.slice(-1)])
  }
  consortium.skipBackups('anna', 'ben')
  await consortium.chapter(t, 'the launch', () => consortium.launch())

  await consortium.chapter(t, 'a leaked token: Anna stops after the rotation', async () => {
    consortium.outside.tokens.push(consortium.server('anna').token)
    await takeWithout('A leaked token', 'anna', 'cp app.token /etc/diseq/')
  })

  await consortium.chapter(t, 'an upgrade: Anna does not start the service', async () => {
    const finish = await takeWithout('An upgrade', 'anna', 'diseq service install')
    await shows('ben', '…anna has been offline…')
    await finish()
  })

  await consortium.chapter(t, 'two lost servers: at first, Dan does not go first', () =>
    events['two servers are lost'](consortium, { ...cast, ben: 'cleo' }),
  )

  await consortium.chapter(t, 'a filling disk: Ben does not restart', async () => {
    const finish = await takeWithout('A filling disk', 'ben', 'systemctl restart diseq')
    await shows('ben', 'DiseqRestartRequired: …history…')
    await finish()
  })

  await consortium.chapter(t, 'three validators: Cleo rotates her keys without preparing', async () => {
    const expelled = await dismiss(consortium, 'dan')
    await consortium.take(consortium.stepsOf('Expel a company', cast))
    for (const server of expelled) await shutOut(consortium, server)
    const steps = consortium.stepsOf('Rotate keys', { ...cast, dan: 'cleo' })
    await consortium.take(steps.slice(0, indexOf(steps, '--finish')))
    const cleo = consortium.server('cleo')
    await cleo.type('systemctl stop diseq\ndiseq keys --rotate --finish', 'diseq: …"With three validators"…')
    await cleo.type('systemctl start diseq')
  })
})
