import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  defaultConfig,
  environmentNameOf,
  flagNameOf,
  formatHostPort,
  loadConfig,
  optionKeys,
  optionOf,
  readConfigFile,
} from '../../../../src/state/home/config.ts'
import { configFileText } from '../../../../src/state/home/config-file.ts'
import { exampleConfigText, exampleGenesisText } from '../../../../src/state/home/examples.ts'
import { readGenesisText } from '../../../../src/state/home/genesis.ts'
import { tempDir } from '../../../support/scope.ts'

const home = tempDir()

function withFile(text: string) {
  writeFileSync(join(home, 'config.yaml'), text)
}

test('a home without a config file has the defaults', () => {
  assert.deepEqual(loadConfig({ home: join(home, 'none'), env: {} }), defaultConfig())
})

test('the file wins over the defaults, the environment over the file, flags over all', () => {
  withFile('http: 127.0.0.1:1\nviewTimeoutMs: 100\nlogLevel: warn\n')
  const config = loadConfig({
    home,
    env: { DISEQ_VIEW_TIMEOUT_MS: '200', DISEQ_LOG_LEVEL: 'error' },
    flags: { logLevel: 'debug' },
  })
  assert.equal(formatHostPort(config.http), '127.0.0.1:1')
  assert.equal(config.viewTimeoutMs, 200)
  assert.equal(config.logLevel, 'debug')
})

test('an unknown key of the file is named, with the one that was probably meant', () => {
  assert.throws(() => readConfigFile('viewTimeout: 5', 'a.yaml'), {
    code: 'wrong-config',
    message: 'a.yaml: viewTimeout: unknown option (did you mean viewTimeoutMs?)',
  })
})

test('an unknown variable with our prefix is named, with the one that was probably meant', () => {
  assert.throws(() => loadConfig({ home, env: { DISEQ_LOGLEVEL: 'info' } }), {
    message: 'environment variable DISEQ_LOGLEVEL: unknown option (did you mean DISEQ_LOG_LEVEL?)',
  })
})

test('every option that takes on or off takes true or false, as a flag, as a variable and in YAML', () => {
  withFile('#')
  const cases = optionKeys.flatMap((key) =>
    Object.entries({ on: 'true', off: 'false' })
      .filter(([word]) => optionOf(key).type.form.split('|').includes(word))
      .map(([word, boolean]) => ({ key, word, boolean })),
  )
  assert.ok(cases.length >= 4)
  for (const { key, word, boolean } of cases) {
    const expected = loadConfig({ home, env: {}, flags: { [key]: word } })[key]
    for (const text of [boolean, boolean.toUpperCase(), `"${boolean}"`]) {
      assert.equal(loadConfig({ home, env: {}, flags: { [key]: text } })[key], expected)
      assert.equal(loadConfig({ home, env: { [environmentNameOf(key)]: text } })[key], expected)
      assert.deepEqual(readConfigFile(`${key}: ${text}`, 'a.yaml'), { [key]: expected })
    }
  }
  for (const line of ['signer: true', 'signer: on', 'blobApi: true', 'history: false', 'attest: 1'])
    assert.throws(() => readConfigFile(line, 'a.yaml'), /expected /, line)
})

test('variables of the command line and of others are left alone', () => {
  withFile('#')
  const env = { DISEQ_HOME: '/a', DISEQ_NODE: 'http://b', OTHER: 'c' }
  assert.deepEqual(loadConfig({ home, env }), defaultConfig())
})

test('values are read as env files, units and people write them', () => {
  const read = (env: Record<string, string>) => loadConfig({ home, env })
  assert.equal(read({ DISEQ_LOG_LEVEL: ' "WARN" ' }).logLevel, 'warn')
  assert.equal(read({ DISEQ_STATUS_INTERVAL_MS: "'500'" }).statusIntervalMs, 500)
  assert.deepEqual(read({ DISEQ_CORS_ORIGINS: '"https://A.example/", https://b.example' }).corsOrigins, [
    'https://a.example',
    'https://b.example',
  ])
  // `${HTTP:-}` in a compose file gives this value.
  assert.deepEqual(read({ DISEQ_HTTP: '' }).http, defaultConfig().http)
  assert.equal(loadConfig({ home, env: {}, flags: { logLevel: 'Debug' } }).logLevel, 'debug')
})

const peer = '/ip4/192.0.2.1/tcp/9080/p2p/12D3KooWDw3eVdPx3eP8wrynvkgDmR7gyDhLeQYRTeQ1ybaiTYWb'

test('an address is read as a mail delivers it', () => {
  const wrapped = peer.replace('eP8w', 'eP8w\n    ')
  for (const text of [
    `${peer}.`,
    `${peer},`,
    `<${peer}>`,
    `“${peer}”`,
    `(${peer}).`,
    `- ${peer}`,
    `– ${peer}`,
    wrapped,
  ]) {
    assert.deepEqual(loadConfig({ home, env: {}, flags: { bootstrap: text } }).bootstrap, [peer], text)
    const yaml = `bootstrap:\n  ${text.startsWith('-') ? '' : '- '}${text}`
    assert.deepEqual(readConfigFile(yaml, 'a').bootstrap, [peer], yaml)
  }
})

test('a list is read from one text, whatever separates its values', () => {
  for (const between of [',', ', ', ';', ' ', '\n  ', ' – ']) {
    assert.deepEqual(readConfigFile(`bootstrap: ${peer}${between}${peer}`, 'a').bootstrap, [peer, peer])
  }
  const { trustedProxies } = readConfigFile('trustedProxies: 10.0.0.1 1.0.0.0/8', 'a')
  assert.deepEqual(trustedProxies, ['10.0.0.1', '1.0.0.0/8'])
  assert.deepEqual(readConfigFile('bootstrap:\n  -\n', 'a').bootstrap, [])
})

test('a config file may have values that YAML takes for something else, and come in a Markdown fence', () => {
  const text = '```yaml\nhttp: [::]:8080 # all\ninternalHttp: OFF\ncorsOrigins: *\nlogLevel: “warn”\n```\n'
  assert.deepEqual(readConfigFile(text, 'a'), {
    http: { host: '::', port: 8080 },
    internalHttp: undefined,
    corsOrigins: ['*'],
    logLevel: 'warn',
  })
  assert.throws(() => readConfigFile('http: *web', 'a.yaml'), {
    code: 'wrong-config',
    message: /^a\.yaml: .*web/,
  })
})

test('a config file is the same in the encodings and with the line ends of Windows', () => {
  const text = '# grüße\r\nviewTimeoutMs: 100 \r\nlogLevel: warn\r\n'
  for (const bytes of [
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
    Buffer.from(text.replaceAll('\n', '')),
    Buffer.from(text.replace(' 100', '\u00a0"100"').replace('logLevel', 'corsOrigins:\nlogLevel')),
  ]) {
    writeFileSync(join(home, 'config.yaml'), bytes)
    const { viewTimeoutMs, logLevel } = loadConfig({ home, env: {} })
    assert.deepEqual([viewTimeoutMs, logLevel], [100, 'warn'])
  }
  writeFileSync(join(home, 'config.yaml'), Buffer.from('# gr\xfc\xdfe\n', 'latin1'))
  assert.throws(() => loadConfig({ home, env: {} }), {
    code: 'not-text',
    message: /config\.yaml: line 1 is not/,
  })
  withFile('#')
})

test('variables that Kubernetes and Docker set for a service named diseq are no options', () => {
  const service = (prefix: string) => ({
    [`${prefix}_SERVICE_HOST`]: '10.96.0.12',
    [`${prefix}_SERVICE_PORT`]: '8080',
    [`${prefix}_SERVICE_PORT_HTTP`]: '8080',
    [`${prefix}_PORT`]: 'tcp://10.96.0.12:8080',
    [`${prefix}_PORT_8080_TCP`]: 'tcp://10.96.0.12:8080',
    [`${prefix}_PORT_8080_TCP_PROTO`]: 'tcp',
    [`${prefix}_PORT_8080_TCP_PORT`]: '8080',
    [`${prefix}_PORT_8080_TCP_ADDR`]: 'fd00::12',
    [`${prefix}_NAME`]: '/web/diseq',
    [`${prefix}_ENV_NODE_VERSION`]: '24.21.0',
  })
  const env = { ...service('DISEQ'), ...service('DISEQ_API'), ...service('DISEQ_HTTP') }
  assert.deepEqual(loadConfig({ home, env }), defaultConfig())
  for (const wrong of [
    { DISEQ_HTTP_PORT: '8081' },
    { DISEQ_PORT: '8080' },
    { DISEQ_SERVICE_HOST: 'my host' },
  ])
    assert.throws(() => loadConfig({ home, env: { ...wrong } }), /unknown option/)
})

test('a bad value is named with its place and what is needed', () => {
  withFile('viewTimeoutMs: soon')
  assert.throws(() => loadConfig({ home, env: {} }), {
    message: `${join(home, 'config.yaml')}: viewTimeoutMs: expected an integer from 10 to 86400000 (digits only), got "soon"`,
  })
  withFile('#')
  assert.throws(() => loadConfig({ home, env: { DISEQ_HTTP: '8080' } }), {
    message: 'environment variable DISEQ_HTTP: expected HOST:PORT, such as 127.0.0.1:8080, got "8080"',
  })
  assert.throws(() => loadConfig({ home, env: {}, flags: { logLevel: 'loud' } }), {
    message: '--log-level: expected one of trace, debug, info, warn, error, fatal, silent, got "loud"',
  })
})

test('invalid YAML and duplicate keys are refused with their line', () => {
  assert.throws(
    () => readConfigFile('http: 127.0.0.1:1\nhttp: 127.0.0.1:2', 'a.yaml'),
    /^HomeError: a\.yaml, line 2: duplicate option http;/,
  )
  assert.throws(() => readConfigFile('a: [1', 'a.yaml'), /^HomeError: a\.yaml, line 1: /)
  assert.throws(() => readConfigFile('- http', 'a.yaml'), /expected "option: value" lines/)
})

test('a lost value does not open a node', () => {
  for (const key of ['permissioned', 'requireAccounts'])
    assert.throws(() => readConfigFile(`${key}:`, 'a'), new RegExp(`${key}: expected one of off, on`))
  for (const text of ['', ' \n']) {
    withFile(text)
    assert.throws(() => loadConfig({ home, env: {} }), /config\.yaml: the file is empty/)
    assert.equal(loadConfig({ home, env: { DISEQ_PERMISSIONED: 'off' } }).permissioned, 'off')
  }
  withFile('#')
})

test('integers are taken up to their bounds and no further', () => {
  const read = (value: number) => readConfigFile(`proposalGraceMs: ${value}`, 'a').proposalGraceMs
  assert.equal(read(0), 0)
  assert.equal(read(10_000), 10_000)
  for (const value of [-1, 10_001, 1.5]) assert.throws(() => read(value), /an integer from 0 to 10000/)
})

test('addresses for HTTP are HOST:PORT with IPv6 in brackets', () => {
  const read = (text: string) => loadConfig({ home, env: { DISEQ_HTTP: text } }).http
  assert.deepEqual(read('[::1]:65535'), { host: '::1', port: 65_535 })
  assert.equal(formatHostPort(read('[::1]:80')), '[::1]:80')
  assert.deepEqual(read('node-1.example.org:0'), { host: 'node-1.example.org', port: 0 })
  for (const text of ['localhost:1', '127.1:1', 'my-host.example.org:1']) assert.ok(read(text))
  const noHosts = ['999.1.1.1:80', '...:80', '-:80', 'a..b:80', '[dead]:80', '1.2.3.4.5:80']
  for (const text of ['::1:80', 'a:65536', 'a', ':80', 'a:b', 'http://a:80', ...noHosts])
    assert.throws(() => read(text), /HOST:PORT/)
})

test('an address of its own for internal routes can be switched off in every place', () => {
  assert.equal(readConfigFile('internalHttp: off', 'a').internalHttp, undefined)
  withFile('internalHttp: 127.0.0.1:9')
  assert.deepEqual(loadConfig({ home, env: {} }).internalHttp, { host: '127.0.0.1', port: 9 })
  assert.equal(loadConfig({ home, env: {}, flags: { internalHttp: 'off' } }).internalHttp, undefined)
  withFile('#')
})

test('a bootstrap address without a peer id is refused', () => {
  const id = '12D3KooWDw3eVdPx3eP8wrynvkgDmR7gyDhLeQYRTeQ1ybaiTYWb'
  const read = (text: string) => loadConfig({ home, env: { DISEQ_BOOTSTRAP: text } }).bootstrap
  assert.deepEqual(read(`/ip4/127.0.0.1/tcp/1/p2p/${id}, /dns4/a.example/tcp/2/p2p/${id}`), [
    `/ip4/127.0.0.1/tcp/1/p2p/${id}`,
    `/dns4/a.example/tcp/2/p2p/${id}`,
  ])
  assert.deepEqual(read(''), [])
  assert.throws(() => read('/ip4/127.0.0.1/tcp/1'), /a host, TCP port and peer id/)
  assert.throws(() => read('127.0.0.1:9080'), /a host, TCP port and peer id/)
})

test('addresses that a node cannot listen on or dial are refused by name', () => {
  const read = (name: string, text: string) => loadConfig({ home, flags: { [name]: text }, env: {} })
  const others = [
    '/ip4/10.0.0.1/tcp/1/ws',
    '/ip4/10.0.0.1/udp/1/quic-v1',
    '/ip4/10.0.0.1/udp/1/webrtc-direct',
  ]
  for (const address of others) {
    assert.throws(() => read('p2p', address), /p2p.*expected a host and TCP port, such as .*, got "/)
    assert.throws(() => read('announce', address), /announce.*that peers can reach.*, got "/)
  }
  assert.throws(() => read('announce', '/ip4/0.0.0.0/tcp/9080'), /that peers can reach/)
  assert.deepEqual(read('p2p', '/ip4/0.0.0.0/tcp/0, /ip6/::/tcp/9080').p2p, [
    '/ip4/0.0.0.0/tcp/0',
    '/ip6/::/tcp/9080',
  ])
})

test('origins and proxies are checked', () => {
  const read = (env: Record<string, string>) => loadConfig({ home, env })
  assert.deepEqual(read({ DISEQ_CORS_ORIGINS: 'https://a.example,*' }).corsOrigins, [
    'https://a.example',
    '*',
  ])
  assert.throws(() => read({ DISEQ_CORS_ORIGINS: 'https://a.example/page' }), /an origin such as/)
  assert.deepEqual(read({ DISEQ_TRUSTED_PROXIES: '10.0.0.0/8,::1/128' }).trustedProxies, [
    '10.0.0.0/8',
    '::1/128',
  ])
  for (const text of ['10.0.0.0/33', '10.0.0.0/8/8', 'proxy']) {
    assert.throws(() => read({ DISEQ_TRUSTED_PROXIES: text }), /an IP address or a CIDR range/)
  }
})

test('a cap below the first timeout is refused', () => {
  const env = { DISEQ_VIEW_TIMEOUT_MS: '31000' }
  assert.throws(
    () => loadConfig({ home, env }),
    /viewTimeoutCapMs \(30000\) must be at least viewTimeoutMs \(31000\)/,
  )
  assert.equal(
    loadConfig({ home, env: { ...env, DISEQ_VIEW_TIMEOUT_CAP_MS: '31000' } }).viewTimeoutCapMs,
    31_000,
  )
})

test('a validator that attests for an inbox cannot prune', (t) => {
  const load = (attest: string, history: string) =>
    loadConfig({ home: tempDir(t), flags: { attest, history }, env: {} })
  for (const history of ['eras', '30d']) {
    assert.throws(() => load('on', history), /set "history: all", or "attest: blocks"/)
    assert.equal(load('blocks', history).attest, 'blocks')
  }
  assert.equal(load('on', 'all').attest, 'on')
})

test('names in the environment and of flags follow from the keys, and all are different', () => {
  assert.equal(environmentNameOf('internalHttp'), 'DISEQ_INTERNAL_HTTP')
  assert.equal(flagNameOf('viewTimeoutCapMs'), '--view-timeout-cap-ms')
  assert.equal(new Set(optionKeys.map(environmentNameOf)).size, optionKeys.length)
})

test('a config file that was written gives the values it was written with', () => {
  const values = {
    http: { host: '::1', port: 5 },
    p2p: ['/ip4/127.0.0.1/tcp/1'],
    internalHttp: undefined,
    logLevel: 'warn',
  } as const
  assert.deepEqual(readConfigFile(configFileText(values), 'a'), values)
})

test('a written file with every option at its default says the same as none', () => {
  assert.deepEqual(readConfigFile(configFileText(defaultConfig()), 'a'), defaultConfig())
  assert.deepEqual(readConfigFile(configFileText({}), 'a'), {})
})

test('the examples in config/ are what the table of options gives: run "npm run generate"', () => {
  const example = (name: string) =>
    readFileSync(new URL(`../../../../config/${name}`, import.meta.url), 'utf8')
  assert.equal(example('config.yaml'), exampleConfigText())
  assert.equal(example('genesis.json'), exampleGenesisText())
  for (const key of optionKeys) {
    assert.ok(example('config.yaml').includes(`\n#${key}:`), `${key} is missing`)
    assert.notEqual(optionOf(key).description, '')
  }
  assert.equal(readGenesisText(example('genesis.json'), 'genesis.json').validators.length, 4)
})

test('a pasted allowlist is cleaned, or refused with the option and the entry', () => {
  const id = '12D3KooWJpXLXXrwBRGu3Uooq6uGzeg6RySN8gKaVEJMpRhV3ULV'
  const read = (allowlist: string) =>
    loadConfig({ home: join(home, 'none'), flags: { allowlist }, env: {} }).allowlist
  const pasted = [
    `\uFEFF- ${id},\r\n- “${id}”.`,
    `> ${id}\n> <${id}>`,
    `${id};\u00A0/ip4/192.0.2.1/tcp/9080/p2p/${id}`,
    `• ${id}\n* ${id}\u200B`,
  ]
  for (const text of pasted) assert.deepEqual(read(text), [id, id], text)
  assert.throws(() => read(`Dora: ${id}`), /allowlist.*peer id.*"Dora:"/)
  assert.throws(() => read(id.slice(0, -1)), /allowlist.*52 letters and digits.*"12D3KooWJp/)
  assert.equal(read(`${id} `.repeat(100)).length, 100)
  assert.throws(() => read(`${id} `.repeat(101)), /allowlist.*at most 100/)
})
