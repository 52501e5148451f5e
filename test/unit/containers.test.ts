// Promises of the container files, as far as their text shows them. test/full tests real containers.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { parse } from 'yaml'

const textOf = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

interface Service {
  readonly image: string
  readonly build?: string
  readonly pull_policy?: string
  readonly depends_on?: object
  readonly environment?: Readonly<Record<string, string>>
  readonly ports?: readonly string[]
  readonly volumes: readonly string[]
  readonly read_only?: boolean
  readonly cap_drop?: readonly string[]
  readonly profiles?: readonly string[]
}

const { services }: { services: Record<string, Service> } = parse(textOf('compose.yaml'), { merge: true })
const nodes = ['node0', 'node1', 'node2', 'node3']

test('compose has four validators on 8080 to 8083 of this machine only, each with its own volume', () => {
  for (const [index, name] of nodes.entries()) {
    assert.deepEqual(services[name]?.ports, [`127.0.0.1:${8080 + index}:8080`])
    assert.deepEqual(services[name]?.volumes, [`${name}:/data`])
  }
})

test('nodes have no capabilities and cannot change their image', () => {
  for (const name of [...nodes, 'bootstrap']) {
    assert.equal(services[name]?.read_only, true)
    assert.deepEqual(services[name]?.cap_drop, ['ALL'])
  }
})

test('a single node in a container is as closed, and its API is for its machine', () => {
  const { services: single }: { services: Record<string, Service> } = parse(
    textOf('config/docker/compose.yaml'),
  )
  const { node } = single
  assert.equal(node?.read_only, true)
  assert.deepEqual(node?.cap_drop, ['ALL'])
  assert.deepEqual(node?.ports, ['9080:9080', '127.0.0.1:8080:8080'])
  assert.match(node?.volumes[0] ?? '', /:\/data$/)
})

test('every deployment keeps the guards of its network', () => {
  for (const path of ['compose.yaml', 'config/docker/compose.yaml', 'bootstrap/compose.yaml']) {
    const file: { services: Record<string, Service> } = parse(textOf(path), { merge: true })
    for (const [name, { image, environment }] of Object.entries(file.services))
      if (image === 'diseq' && name !== 'setup') assert.equal(environment?.DISEQ_KEEP_GUARDS, 'on', name)
  }
  assert.match(textOf('config/systemd/diseq.service'), /^Environment=DISEQ_KEEP_GUARDS=on$/m)
})

test('one service builds the image for all the others, and no file pulls it', () => {
  const building = Object.keys(services).filter((name) => services[name]?.build !== undefined)
  assert.deepEqual(building, ['setup'])
  for (const name of [...nodes, 'bootstrap']) assert.ok('setup' in (services[name]?.depends_on ?? {}), name)
  for (const path of ['compose.yaml', 'config/docker/compose.yaml', 'bootstrap/compose.yaml']) {
    const file: { services: Record<string, Service> } = parse(textOf(path), { merge: true })
    for (const [name, { image, pull_policy }] of Object.entries(file.services))
      if (image === 'diseq') assert.equal(pull_policy, 'never', `${path}: ${name}`)
  }
})

test('the examples of the Compose files name absolute paths, which Compose does not resolve from its file', () => {
  for (const path of ['config/docker/compose.yaml', 'config/docker/closed.yaml', 'bootstrap/compose.yaml']) {
    const values = textOf(path).match(/(?<=^# {3}.*[A-Z]=)\S+/gm) ?? []
    assert.ok(values.length > 0 && values.every((value) => value.startsWith('"$PWD/')), `${path}: ${values}`)
  }
})

test("the Kubernetes manifest's header is the manual's launch, and only an eviction stops a pod", () => {
  const manifest = textOf('config/kubernetes/diseq.yaml')
  const header = manifest.match(/(?<=^# {3}).*\n/gm)?.join('')
  assert.equal(header, /```sh\n([^`]*)/.exec(textOf('docs/run/kubernetes.md'))?.[1])
  assert.match(header ?? '', /diseq genesis --closed/)
  assert.match(manifest, /^ {2}updateStrategy: \{ type: OnDelete/m)
})

test('no port is open to the world', () => {
  const ports = Object.values(services).flatMap((service) => service.ports ?? [])
  assert.ok(ports.every((port) => port.startsWith('127.0.0.1:')))
})

test('monitoring is a profile with fixed versions, and what it mounts is there', () => {
  for (const name of ['prometheus', 'grafana']) {
    const service = services[name]
    assert.deepEqual(service?.profiles, ['monitoring'])
    assert.match(service?.image ?? '', /:v?\d+\.\d+\.\d+$/)
    for (const volume of service?.volumes ?? []) {
      const [from = ''] = volume.split(':')
      if (from.startsWith('./')) assert.ok(existsSync(new URL(`../../${from}`, import.meta.url)), from)
    }
  }
})

test('Prometheus scrapes the services that compose has', () => {
  const config = parse(textOf('config/prometheus/prometheus.yml'))
  assert.deepEqual(
    config.scrape_configs[0].static_configs[0].targets,
    nodes.map((name) => `${name}:8080`),
  )
})

test('the image runs as no root, tells its health, and copies only what the build reads', () => {
  const dockerfile = textOf('Dockerfile')
  const last = dockerfile.slice(dockerfile.lastIndexOf('\nFROM '))
  assert.match(last, /^USER node$/m)
  assert.match(last, /^HEALTHCHECK /m)
  assert.doesNotMatch(dockerfile, /^# *syntax/m)
  assert.match(textOf('.dockerignore'), /^\*$/m)
})

test('compose asks nothing of the engine that Debian 12 does not have', () => {
  // Docker Engine 20.10 refuses the whole file for it.
  for (const path of ['compose.yaml', 'config/docker/compose.yaml', 'bootstrap/compose.yaml'])
    assert.doesNotMatch(textOf(path), /start_interval/, path)
})

test("the tarball's Dockerfile is the last stage of the repository's, and copies only what is installed", () => {
  const lastStage = (path: string) => textOf(path).split('\nFROM ').at(-1) ?? ''
  const shipped = lastStage('config/docker/Dockerfile')
  assert.equal(shipped, lastStage('Dockerfile').replaceAll('--from=build /app/', ''))
  const { files } = JSON.parse(textOf('package.json'))
  const installed = ['package.json', 'LICENSE', 'node_modules', ...files.map((path) => path.split('/')[0])]
  for (const [, source] of shipped.matchAll(/^COPY (\S+)/gm)) assert(installed.includes(source), source)
})
