// docs/run/kubernetes.md on a real cluster, under load, with the tarball's manifest and image.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import {
  buildImage,
  imageOfRelease,
  installTarball,
  loadBaseImage,
  packageIn,
} from '../support/deployments/images.ts'
import { startLoad } from '../support/deployments/load.ts'
import { lackForSandbox, Sandbox } from '../support/deployments/sandbox.ts'
import { root } from '../support/manual/steps.ts'
import { isCommitMissing, lastRelease as release } from '../support/programs/earlier-release.ts'
import { tempDir } from '../support/scope.ts'

const page = 'docs/run/kubernetes.md'
const manifestPath = 'config/kubernetes/diseq.yaml'
const skip =
  lackForSandbox() || (isCommitMissing(release) && `the history has no commit ${release.slice(0, 7)}`)

const allReady = 'kubectl wait --for condition=Ready pod diseq-0 diseq-1 diseq-2 diseq-3 --timeout 20s'
const budgetIs = (count: number) =>
  `kubectl wait pdb/diseq --for 'jsonpath={.status.disruptionsAllowed}=${count}' --timeout 20s`
const identitiesOf = (pods: string) =>
  `kubectl get pod ${pods} -o 'jsonpath={.items[*].metadata.uid} {.items[*].metadata.deletionTimestamp}'`
/** A changed pod gets its ConfigMaps and Secrets at once, not a minute later. */
const refreshMounts = 'kubectl annotate pod --all --overwrite refreshed=$RANDOM'

test('on Kubernetes', { skip }, async (t) => {
  const cluster = await aCluster(t)
  await t.test('a closed network is launched, drained, restored and repaired', (t) =>
    inNamespace(t, cluster, 'launched', () => launchAndRepair(t, cluster)),
  )
  await t.test('a network of the last release takes the new manifest', (t) =>
    inNamespace(t, cluster, 'upgraded', () => upgrade(t, cluster)),
  )
})

// These pods only sleep, so the test needs no image of its own.
test('restart works with the real kubectl, and with adapted manifests', {
  skip: lackForSandbox(),
}, async (t) => {
  const cluster = await Sandbox.up(t, 'kubernetes')
  const restart = `"${process.execPath}" "${root}/src/cli/main.ts" kubernetes restart`
  const apply = (apiVersion: string, kind: string, spec: object) =>
    cluster.run(
      `kubectl apply -f - <<< '${JSON.stringify({ apiVersion, kind, metadata: { name: 'diseq' }, spec })}'`,
    )
  const applyBudget = (selector: object) =>
    apply('policy/v1', 'PodDisruptionBudget', { maxUnavailable: 1, selector })
  const applyPods = (version: string) =>
    apply('apps/v1', 'StatefulSet', {
      replicas: 3,
      ordinals: { start: 1 },
      podManagementPolicy: 'Parallel',
      updateStrategy: { type: 'OnDelete' },
      selector: { matchLabels: { app: 'diseq' } },
      template: {
        metadata: { labels: { app: 'diseq', version } },
        spec: { containers: [{ name: 'node', image: 'localhost/pause:1' }] },
      },
    })
  const versions = () => cluster.run("kubectl get pods -o 'jsonpath={.items[*].metadata.labels.version}'")
  await applyPods('a')
  await cluster.until(allReady.replace(' diseq-0', ''))

  await t.test("another application's budget is not enough", async () => {
    await applyBudget({ matchExpressions: [{ key: 'app', operator: 'In', values: ['other'] }] })
    assert.match((await cluster.try(restart)).output, /no PodDisruptionBudget covers/)
  })

  await t.test('an upgrade may change a label, and the ordinals need not start at 0', async () => {
    await applyBudget({ matchExpressions: [{ key: 'app', operator: 'In', values: ['diseq'] }] })
    await applyPods('b')
    assert.equal(await cluster.run(`${restart} --timeout 120`), 'Restarted 3 pods; all are ready.')
    assert.equal(await versions(), 'b b b')
  })

  await t.test('it waits while the budget refuses an eviction', async () => {
    await cluster.run(`kubectl patch pdb diseq -p '{"spec":{"maxUnavailable":0}}'`)
    await cluster.until(budgetIs(0))
    assert.match((await cluster.try(`${restart} --timeout 1`)).output, /gave up .* does not let diseq-1 stop/)
  })

  await t.test("a pod's service account needs only the permissions that the manual lists", async () => {
    await applyBudget({ matchLabels: { app: 'diseq' } })
    await applyPods('c')
    // The sandbox has a /run of its own.
    await cluster.run(`grant() {
        kubectl create role "$1" --verb "$1" --resource "$2"
        kubectl create rolebinding "$1" --role "$1" --serviceaccount default:default
      }
      grant get statefulsets; grant list pods,poddisruptionbudgets; grant create pods/eviction
      mkdir -p /run/secrets/kubernetes.io/serviceaccount; cd "$_"
      kubectl create token default > token; cp "$(dirname "$KUBECONFIG")/api.crt" ca.crt; echo default > namespace
      KUBECONFIG=/dev/null KUBERNETES_SERVICE_HOST=10.96.0.1 KUBERNETES_SERVICE_PORT=443 ${restart} --timeout 120`)
    assert.equal(await versions(), 'c c c')
  })
})

async function aCluster(t: TestContext): Promise<Sandbox> {
  const [engine, prefix] = await Promise.all([Sandbox.up(t, 'docker'), installTarball(t)])
  await loadBaseImage(t, engine)
  const image = join(tempDir(t), 'image.tar')
  await buildImage(engine, prefix, 'diseq', image)
  const images = [image, await imageOfRelease(t, engine, release)]
  engine.down()
  const cluster = await Sandbox.up(t, 'kubernetes')
  cluster.prefix = prefix
  for (const file of images) await cluster.run(`ctr -n k8s.io images import "${file}"`)
  return cluster
}

async function inNamespace(
  t: TestContext,
  cluster: Sandbox,
  name: string,
  body: () => Promise<void>,
): Promise<void> {
  cluster.folder = tempDir(t)
  await cluster.run(
    `kubectl create namespace ${name}; kubectl config set-context --current --namespace ${name}`,
  )
  try {
    await body()
  } catch (error) {
    const logs =
      'kubectl logs -l app.kubernetes.io/name=diseq --all-containers --prefix --ignore-errors --tail 12'
    t.diagnostic((await cluster.try(`kubectl get pods,pdb; ${logs}`)).output)
    throw error
  } finally {
    await cluster.try('kubectl delete statefulset diseq --wait=false')
  }
}

/** The only change to the shipped manifest lets four pods fit on a small machine. */
function putManifest(
  cluster: Sandbox,
  text = readFileSync(join(packageIn(cluster.prefix), manifestPath), 'utf8'),
): void {
  writeFileSync(join(cluster.folder, 'diseq.yaml'), text.replace("cpu: '1'", 'cpu: 100m'))
}

async function apiOf(cluster: Sandbox): Promise<string> {
  return `http://${await cluster.run("kubectl get service diseq-api -o 'jsonpath={.spec.clusterIP}'")}:8080`
}

async function loseVolume(cluster: Sandbox, pod: string): Promise<void> {
  await cluster.run(`kubectl delete pvc data-${pod} --wait=false; kubectl delete pod ${pod}`)
  await cluster.until(`kubectl logs ${pod} -c init | grep 'keys are not on this volume'`)
}

async function launch(cluster: Sandbox): Promise<void> {
  await cluster.follow(page, 'Launch', (text) =>
    text.startsWith('kubectl wait') ? `${refreshMounts}\n${text}` : text,
  )
}

async function launchAndRepair(t: TestContext, cluster: Sandbox): Promise<void> {
  putManifest(cluster)
  await launch(cluster)
  const url = await apiOf(cluster)
  assert.match(
    (await cluster.try(`diseq send --node ${url} --namespace app/a --wait anonymous`)).output,
    /token/,
  )
  await cluster.follow(page, 'Accounts and settings')
  await cluster.until(
    `diseq send --node ${url} --token-file app.token --namespace app/a --wait --repeats-are-retries first`,
  )
  const endLoad = startLoad(t, cluster, url)
  await cluster.follow(page, 'Back up')

  await t.test('a drain evicts one validator, and waits', async () => {
    await cluster.until(budgetIs(1))
    const { isOk, output } = await cluster.try('kubectl drain node --delete-emptydir-data --timeout 12s')
    assert.ok(!isOk && /disruption budget/.test(output), output)
    const phases = await cluster.run(
      "kubectl get pods -o 'jsonpath={.items[*].status.containerStatuses[0].ready}'",
    )
    await cluster.run('kubectl uncordon node')
    assert.equal(phases.match(/true/g)?.length, 3, phases)
    await cluster.until(allReady)
  })

  await t.test('while a volume is lost, an update stops no other validator', async () => {
    await loseVolume(cluster, 'diseq-1')
    const others = identitiesOf('diseq-0 diseq-2 diseq-3')
    const before = await cluster.run(others)
    await cluster.run('kubectl set env statefulset/diseq -c node CHANGED=1')
    assert.match((await cluster.try('diseq kubernetes restart --timeout 10')).output, /gave up .* diseq-1/)
    assert.equal(await cluster.run(others), before)
  })

  await t.test('its backup restores the validator', async () => {
    await cluster.until("kubectl logs diseq-1 -c init | grep 'keys are not on this volume'")
    await cluster.follow(page, 'Restore a lost volume')
    assert.equal(
      await cluster.run('kubectl exec diseq-1 -c node -- stat -c %a /data/home/keys/voting.seed'),
      '600',
    )
  })

  await t.test(
    'without a backup, the budget permits no eviction until the validator is replaced',
    async () => {
      await loseVolume(cluster, 'diseq-2')
      const check = `sleep 20; ${budgetIs(0)}`
      await cluster.follow(page, 'Replace a validator', (text) =>
        text.replace(/^.* validators submit /m, `${check}\n$&`),
      )
      await cluster.until(budgetIs(1))
    },
  )
  await endLoad()
}

async function upgrade(t: TestContext, cluster: Sandbox): Promise<void> {
  const manifest = execFileSync('git', ['show', `${release}:${manifestPath}`], {
    cwd: root,
    encoding: 'utf8',
  })
  putManifest(cluster, manifest.replaceAll('image: diseq', `image: diseq:${release}`))
  await launch(cluster)
  await cluster.follow(page, 'Accounts and settings')
  const url = await apiOf(cluster)
  await cluster.until(
    `diseq send --node ${url} --token-file app.token --namespace app/a --wait --repeats-are-retries first`,
  )
  const endLoad = startLoad(t, cluster, url)
  const images = "kubectl get pods -o 'jsonpath={.items[*].spec.containers[0].image}'"

  putManifest(cluster)
  await cluster.follow(page, 'Upgrade')
  assert.equal(await cluster.run(images), 'diseq diseq diseq diseq')
  await cluster.until("kubectl exec diseq-0 -c node -- diseq status | grep -E '^voting key +signing'")
  await endLoad()
}
