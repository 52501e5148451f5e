// Every client against every way to authenticate that the manual describes, with its nginx file and a real browser.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { once } from 'node:events'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import type * as Library from '../../../src/client/index.ts'
import { Client, type NodeAddress } from '../../../src/client/index.ts'
import { fetchWithCertificate } from '../../../src/client/tls/index.ts'
import { closed, setAccounts, tokenOf, tokensOf } from '../../support/accounts.ts'
import { BlobClient, blobNamespace, blobOf } from '../../support/blob-client.ts'
import { commandFile } from '../../support/command.ts'
import { freePorts } from '../../support/free-ports.ts'
import { aLocalNetwork } from '../../support/local-network.ts'
import { aBrowser, noBrowser } from '../../support/programs/browser.ts'
import { nginxFileOf, startNginx, withoutNginx } from '../../support/programs/nginx.ts'
import { clientPython, lacksPythonClient } from '../../support/python.ts'
import { childEnvironment, runProgram, spawn } from '../../support/spawn.ts'
import { waitFor } from '../../support/wait.ts'

declare const diseq: typeof Library

const pathOf = (name: string) => fileURLToPath(new URL(`../../../${name}`, import.meta.url))
const password = 's3cret@/ü'
const secrets = /s3cret|diseq_[\w-]{43}/

interface Way {
  readonly node: NodeAddress
  readonly blobApi: string
  readonly env?: Record<string, string>
  readonly fetch?: typeof fetch
}

/** Serves a node's port through the manual's file, with the directives of one of its methods. */
async function aProxy(t: TestContext, address: string, method: string, folder: string): Promise<string> {
  const manual = readFileSync(pathOf('docs/run/behind-a-proxy.md'), 'utf8')
  const directives =
    new RegExp(`^\\| ${method} \\| \`(.*)\` \\|$`, 'm').exec(manual)?.[1] ?? assert.fail(method)
  const port = await freePorts(1)
  const isTls = method === 'client certificates'
  const tls = ` ssl; ssl_certificate ${folder}/clients-ca.pem; ssl_certificate_key ${folder}/key.pem`
  // As web application firewalls do.
  const firewall = isTls ? 'if ($http_user_agent = "") { return 403; }' : ''
  const site = nginxFileOf('behind-a-proxy')
    .replace('127.0.0.1:8080', new URL(address).host)
    .replace('listen 80;', () => `listen 127.0.0.1:${port}${isTls ? tls : ''}; ${directives} ${firewall}`)
  startNginx(t, site.replaceAll('/etc/nginx', folder))
  await waitFor('nginx listens', () => {
    const socket = connect(port, '127.0.0.1')
    return once(socket, 'connect').then(
      () => socket.destroy(),
      () => undefined,
    )
  })
  return `${isTls ? 'https' : 'http'}://127.0.0.1:${port}`
}

async function everyClient(t: TestContext, folder: string, { node, blobApi, env = {}, fetch }: Way) {
  const url = typeof node === 'string' ? node : node.url
  const options = { env: { ...childEnvironment, ...env } }
  const run = async (command: string, ...args: string[]) => {
    const { code, out, err } = await runProgram(t, command, args, options)
    assert.equal(code, 0, err)
    assert.doesNotMatch(out + err, secrets)
    return out
  }
  const cli = (...args: string[]) => run(process.execPath, commandFile, ...args)
  const namespace = `acme/${t.name}`

  await t.test('the library', async () => {
    const client = new Client({ nodes: [node], ...(fetch && { fetch }) })
    const [sent] = await client.send({ data: Buffer.from('a'), namespace }, { isFinalAwaited: true })
    const blocks = await Array.fromAsync(client.stream({ from: 1, to: sent?.height ?? 0, namespace }))
    assert.equal(blocks[0]?.messages[0]?.id, sent?.id)
  })

  await t.test('the CLI', async () => {
    assert.match(
      await cli('send', '--node', url, '--namespace', namespace, '--wait', 'b'),
      /^\w{64} \d+ 0\n$/,
    )
    const verify = ['--light', '--genesis', join(folder, 'net/node0/genesis.json')]
    const follow = ['follow', '--node', url, '--namespace', namespace, '--from', '1', '--count', '2']
    assert.match(await cli(...follow, ...verify), /a"?\n.*b"?\n/)
  })

  await t.test('the Python example', { skip: lacksPythonClient() }, async () => {
    const key = join(folder, 'key.pem')
    const python = clientPython() ?? 'python3'
    assert.match(await run(python, pathOf('examples/write_entry.py'), url, key, namespace, 'c'), /^final/)
  })

  await t.test('the blob proxy, which also hides a password from ps', async (t) => {
    const args = ['blob-proxy', '--json', '--listen', '127.0.0.1:0', '--upstream', blobApi]
    if (env.DISEQ_CLIENT_CERT !== undefined) {
      const closed = spawn(t, process.execPath, [commandFile, ...args], options)
      const [, address = ''] = await closed.waitForOutput(/"address":"(.*?)"/)
      await assert.rejects(new BlobClient(address).call('header.LocalHead'), /--allow-anonymous/)
      args.push('--allow-anonymous')
    }
    const proxy = spawn(t, process.execPath, [commandFile, ...args], options)
    const [, address = ''] = await proxy.waitForOutput(/"address":"(.*?)"/)
    const secret =
      decodeURIComponent(new URL(blobApi).password) || (typeof node === 'string' ? '' : node.token)
    const authorization = `Basic ${Buffer.from(`user:${secret}`).toString('base64')}`
    const height = await new BlobClient(address, { authorization }).call(
      'blob.Submit',
      [blobOf(blobNamespace('acme'), t.fullName)],
      {},
    )
    assert.equal(typeof height, 'number')
    assert.doesNotMatch(proxy.output + execFileSync('ps', ['-o', 'args', `${proxy.process.pid}`]), secrets)
  })
}

/** @param home serves the page of another origin. @param login for the explorer. */
async function everyPage(
  t: TestContext,
  { home, node }: { home: string; node: NodeAddress },
  login: { username: string; password: string },
) {
  const browser = await aBrowser(t)
  const { origin } = new URL(typeof node === 'string' ? node : node.url)

  await t.test('a page of another origin', async () => {
    const bundle = { bundle: true, write: false, format: 'iife', globalName: 'diseq' } as const
    const { outputFiles } = await build({ entryPoints: [pathOf('src/client/index.ts')], ...bundle })
    const page = await browser.newPage()
    await page.goto(`${home.replace('127.0.0.1', 'localhost')}/health/live`)
    await page.addScriptTag({ content: outputFiles[0]?.text })
    const visit = async (address: NodeAddress) => {
      const client = new diseq.Client({ nodes: [address] })
      const namespace = `acme/${Math.random()}`
      const [sent] = await client.send({ data: new Uint8Array(1), namespace }, { isFinalAwaited: true })
      const { value } = await client.stream({ from: 1, namespace }).next()
      return value?.messages[0]?.id === sent?.id
    }
    assert.equal(await page.evaluate(visit, node), true)
    await assert.rejects(page.evaluate(visit, origin))
  })

  await t.test('the explorer, with the login in the dialog or in the address', async () => {
    const inAddress = origin.replace('//', `//${login.username}:${encodeURIComponent(login.password)}@`)
    for (const [address, options] of [
      [origin, { httpCredentials: login }],
      [inAddress, {}],
    ] as const) {
      const page = await browser.newPage(options)
      const live = page.waitForResponse((reply) => reply.url().endsWith('/v1/live') && reply.ok())
      await page.goto(address)
      await live
      await page.getByText('validator').first().waitFor()
      assert.doesNotMatch(await page.content(), secrets)
    }
  })
}

test('every client authenticates', { skip: withoutNginx || noBrowser }, async (t) => {
  const flags = { corsOrigins: '*', blobApi: '127.0.0.1:0' }
  const network = await aLocalNetwork(t, { validators: 1, flags })
  const { folder } = network
  const { httpAddress, blobApiAddress = '' } = network.running(0)
  const [cert, key] = [join(folder, 'clients-ca.pem'), join(folder, 'key.pem')]
  const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync(
    'openssl',
    ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', key, '-out', cert, ...subject],
    { stdio: 'ignore' },
  )
  const proxies = (t: TestContext, method: string) =>
    Promise.all([aProxy(t, httpAddress, method, folder), aProxy(t, blobApiAddress, method, folder)])

  await t.test('with a password', async (t) => {
    writeFileSync(join(folder, 'diseq.htpasswd'), `anna:{PLAIN}${password}\n`)
    const withPassword = (url: string) => url.replace('//', `//anna:${encodeURIComponent(password)}@`)
    const [node = '', blobApi = ''] = (await proxies(t, 'passwords')).map(withPassword)
    await everyClient(t, folder, { node, blobApi })
    await everyPage(t, { home: httpAddress, node }, { username: 'anna', password })

    const output = join(folder, 'dump')
    const args = ['debug', 'dump', '--home', join(folder, 'net/node0'), '--output', output, '--node', node]
    const env = { ...childEnvironment, DISEQ_NODE: node, DISEQ_TOKN: password }
    const { err } = await runProgram(t, process.execPath, [commandFile, ...args], { env })
    const dumped = readdirSync(output).map((name) => readFileSync(join(output, name), 'utf8'))
    assert.ok(dumped.join().includes('"finalHeight"'), err)
    assert.doesNotMatch(err + dumped.join(), secrets)
  })

  await t.test('with a client certificate', async (t) => {
    const [node, blobApi] = await proxies(t, 'client certificates')
    const trust = { NODE_EXTRA_CA_CERTS: cert, SSL_CERT_FILE: cert }
    const env = { ...trust, DISEQ_CLIENT_CERT: cert, DISEQ_CLIENT_KEY: key }
    const pem = readFileSync(cert)
    const fetch = fetchWithCertificate({ cert: pem, key: readFileSync(key), ca: pem })
    await everyClient(t, folder, { node, blobApi, env, fetch })
    const block = await fetch(`${node}/v1/headers?from=1`)
    assert.deepEqual(
      [block.headers.get('content-encoding'), (await block.json()).type],
      ['gzip', 'diseq/1/header-chain'],
    )
    const status = (...more: string[]) =>
      runProgram(t, process.execPath, [commandFile, 'status', '--node', node, ...more], {
        env: { ...childEnvironment, ...trust },
      })
    assert.equal((await status()).code, 1)
    assert.match((await status('--client-cert', cert)).err, /expected a certificate and its unencrypted key/)
  })

  const blobs = `0x${Buffer.from(blobNamespace('acme'), 'base64').toString('hex')}*`
  const acme = { ...tokensOf('acme'), namespaces: ['acme/*', blobs], read: 'own' } as const
  const accounts = { acme, admin: { ...tokensOf('admin'), read: 'all' } } as const
  await setAccounts(join(folder, 'net/node0'), { ...closed, accounts })
  const token = tokenOf('acme')

  await t.test('with a token', async (t) => {
    const node = { url: httpAddress, token }
    await everyClient(t, folder, { node, blobApi: blobApiAddress, env: { DISEQ_TOKEN: token } })
    await everyPage(t, { home: httpAddress, node }, { username: 'any', password: tokenOf('admin') })
  })

  await t.test("with a token as the proxy's password", async (t) => {
    writeFileSync(join(folder, 'diseq.htpasswd'), `acme:{PLAIN}${token}\n`)
    const [node = '', blobApi = ''] = (await proxies(t, 'passwords')).map((url) =>
      url.replace('//', `//acme:${token}@`),
    )
    await everyClient(t, folder, { node, blobApi })
  })

  await t.test("a dump uses the home's token, and contains none", async (t) => {
    const output = join(folder, 'second-dump')
    const args = ['debug', 'dump', '--home', join(folder, 'net/node0'), '--output', output]
    await runProgram(t, process.execPath, [commandFile, ...args])
    const dumped = readdirSync(output).map((name) => readFileSync(join(output, name), 'utf8'))
    assert.ok(dumped.join().includes('diseq_account_bytes_total{account="acme"}'))
    const own = readFileSync(join(folder, 'net/node0/node.token'), 'utf8').trim()
    for (const secret of [own, token]) assert.ok(!dumped.join().includes(secret))
  })
})
