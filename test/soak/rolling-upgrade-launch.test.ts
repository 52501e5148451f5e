// Companies launch a network by an earlier release's own launch page, and upgrade it under load and across eras.
import { execFileSync } from 'node:child_process'
import { basename } from 'node:path'
import { Consortium, founders, lacksRestic, launchPage } from '../support/consortium/consortium.ts'
import { events } from '../support/consortium/events.ts'
import { lacksHosts } from '../support/manual/hosts.ts'
import { launchSteps, root, type Step, stepsIn } from '../support/manual/steps.ts'
import { testWithReleases } from '../support/programs/earlier-release.ts'
import { waitFor } from '../support/wait.ts'

const home = '--home /var/lib/diseq'

/** The page's numbered steps, without the line that would install this checkout. */
function launchStepsOf(commit: string): Step[] {
  const page = execFileSync('git', ['show', `${commit}:${launchPage}`], { cwd: root, encoding: 'utf8' })
  return stepsIn(page.replace(/^## \D[\s\S]*/m, '').replace(/^npm install .*\n/m, ''), launchPage)
}

testWithReleases(
  'a consortium upgrades in turn under load, stays closed, and can then restore a backup',
  async (t, release) => {
    const consortium = await Consortium.open(t)
    for (const name of founders) consortium.manual.machine(name).installRelease(release)
    await consortium.launch(launchStepsOf(basename(release)))
    for (const [name, server] of consortium.servers)
      await server.type(`diseq accounts set ${name} --namespace '${name}/*' --namespace 'shared/*' ${home}`)

    for (const server of consortium.servers.values()) {
      await consortium.assertWell({ hasMonitorTokens: false })
      await server.type('systemctl stop diseq')
      const other = consortium.server(server.machine.name === 'anna' ? 'ben' : 'anna')
      const { finalHeight } = await other.status()
      await waitFor('the others go on', async () => {
        await consortium.load.send(other)
        return (await other.status()).finalHeight > finalHeight + 24
      })
      await server.type(`npm install -g ./diseq.tgz\ndiseq accounts set prometheus --monitor ${home}`)
      await server.type("echo 'blockIntervalMs: 200' >> /var/lib/diseq/config.yaml")
      await server.type('diseq service install')
      await server.type(`diseq status ${home}`, 'voting key signing')
    }
    await consortium.assertWell()

    await consortium.take(launchSteps('dan', [7, 8]))
    await events['a server is lost'](consortium, { anna: 'anna', ben: 'ben', dan: 'dan' })
    await consortium.assertWell()
    t.diagnostic(consortium.load.summary)
  },
  { from: '0.6.0', to: '0.6.0', skip: lacksHosts() || lacksRestic() },
)
