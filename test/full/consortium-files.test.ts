// A consortium that still follows the page of release 0.7.0, with mailed files and allowlists, gets the same results.
// Its rotation needs one more command, which `deny` prints: that page denies a company whose request is signed already, and
// no node can tell that from an expulsion, which must cover the incoming key (protocol C12).
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { Consortium, eventsPage, founders } from '../support/consortium/consortium.ts'
import { dismiss, indexOf, noteFormerKey, shutOut } from '../support/consortium/events.ts'
import { lacksHosts } from '../support/manual/hosts.ts'
import { root } from '../support/manual/steps.ts'
import { isCommitMissing, upgradableReleases } from '../support/programs/earlier-release.ts'
import { waitFor } from '../support/wait.ts'

const commit = upgradableReleases['0.7.0']
const cast = { anna: 'anna', ben: 'ben', dan: 'dan' }

test("the procedures of release 0.7.0 change a consortium's members", {
  skip: lacksHosts() || (isCommitMissing(commit) && 'the history lacks release 0.7.0'),
}, async (t) => {
  const consortium = await Consortium.open(t)
  consortium.page = execFileSync('git', ['show', `${commit}:${eventsPage}`], { cwd: root, encoding: 'utf8' })
  consortium.skipBackups(...founders, 'dora')
  await consortium.chapter(t, 'the launch', () => consortium.launch())

  await consortium.chapter(t, 'a key is rotated', async () => {
    await noteFormerKey(consortium, consortium.server('dan'))
    const steps = consortium.stepsOf('A stolen or rotated key', cast)
    await consortium.take(steps.splice(0, indexOf(steps, 'access deny')))
    const { peerId } = JSON.parse(consortium.server('dan').read('dan.json'))
    const remedy = `diseq access allow ${peerId}`
    for (const name of ['anna', 'ben', 'cleo']) {
      await consortium.server(name).type('diseq access deny dan', `…run "${remedy}" on every node…`)
      await consortium.server(name).type(remedy)
    }
    await consortium.take(steps.slice(1))
  })

  await consortium.chapter(t, 'a company is added', async () => {
    await consortium.addServer('dora')
    const steps = consortium.stepsOf('Add a company', { anna: 'anna', ben: 'ben', dora: 'dora' })
    await consortium.take(steps.splice(0, indexOf(steps, 'validators submit')))
    await waitFor('her node has caught up', async () => (await consortium.server('dora').status()).isReady)
    await consortium.take(steps)
  })

  await consortium.chapter(t, 'an application gets a second node', async () => {
    await consortium.addServer('second')
    await consortium.take(consortium.stepsOf('A second node for an application', cast))
  })

  await consortium.chapter(
    t,
    'a company is expelled, and the entry without an owner is confirmed',
    async () => {
      const [expelled] = await dismiss(consortium, 'dan')
      assert(expelled !== undefined)
      await consortium.take(consortium.stepsOf('Expel a company', cast))
      await shutOut(consortium, expelled)
      await consortium.server('ben').type('diseq status', 'DiseqAccessUnconfirmed: …')
      for (const server of consortium.servers.values()) await server.type('diseq access confirm')
    },
  )
})
