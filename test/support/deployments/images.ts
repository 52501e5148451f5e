// Installs a packed tarball and builds its image, as a user does. What never changes is cached.
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, join } from 'node:path'
import { root } from '../manual/steps.ts'
import { unpackRelease } from '../programs/earlier-release.ts'
import { type TestScope, tempDir } from '../scope.ts'
import { childEnvironment } from '../spawn.ts'
import { must, type Sandbox } from './sandbox.ts'

const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'diseq-cluster')

/** Packs a checkout, and installs it globally. @returns the prefix. */
export async function installTarball(scope: TestScope, checkout = root): Promise<string> {
  const prefix = tempDir(scope)
  const packed = await must(scope, 'npm', ['pack', '--silent', '--pack-destination', prefix], {
    cwd: checkout,
  })
  await must(scope, 'npm', [
    'install',
    '--global',
    '--prefix',
    prefix,
    join(prefix, packed.split('\n').at(-1) ?? ''),
  ])
  return prefix
}

export const packageIn = (prefix: string): string => join(prefix, 'lib/node_modules/diseq')

/** Gives an engine the image that the Dockerfile begins with. */
export async function loadBaseImage(scope: TestScope, engine: Sandbox): Promise<void> {
  const image = /^FROM (\S+)/m.exec(readFileSync(join(root, 'config/docker/Dockerfile'), 'utf8'))?.[1] ?? ''
  const file = join(cache, `base-${process.version}.tar`)
  if (existsSync(file)) return void (await engine.run(`docker load --input "${file}"`))
  const env = { ...childEnvironment, DOCKER_HOST: engine.dockerHost }
  await must(scope, join(root, '.ci/base-image'), [image], { env })
  await save(engine, image, file)
}

/** Builds the image of an installed tarball, and saves it to a file. */
export async function buildImage(engine: Sandbox, prefix: string, tag: string, file: string): Promise<void> {
  await engine.run(`cd "${packageIn(prefix)}" && docker build -t ${tag} -f config/docker/Dockerfile .`)
  await save(engine, tag, file)
}

/** The file of a release's image, whose tag is its commit. */
export async function imageOfRelease(scope: TestScope, engine: Sandbox, commit: string): Promise<string> {
  const file = join(cache, `${commit}.tar`)
  if (existsSync(file)) return file
  // Packing builds, and other tests share the release's folder.
  const [release, copy] = [unpackRelease(commit), tempDir(scope)]
  cpSync(release, copy, { recursive: true, filter: (path) => basename(path) !== 'node_modules' })
  symlinkSync(join(release, 'node_modules'), join(copy, 'node_modules'))
  await buildImage(engine, await installTarball(scope, copy), `diseq:${commit}`, file)
  return file
}

async function save(engine: Sandbox, image: string, file: string): Promise<void> {
  mkdirSync(cache, { recursive: true })
  const draft = `${file}.${process.pid}`
  await engine.run(`docker save --output "${draft}" ${image}`)
  renameSync(draft, file)
}
