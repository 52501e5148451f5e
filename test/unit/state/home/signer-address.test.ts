import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatSignerAddress, signerAddressOrOff } from '../../../../src/state/home/signer-address.ts'

const key = 'ab'.repeat(32)

test('the address of a signer is a path, or host, port and key as its signer prints them', () => {
  const read = (text: string) => signerAddressOrOff.fromText(text)
  assert.deepEqual(read(' "/run/diseq/signer.sock" '), { value: { path: '/run/diseq/signer.sock' } })
  const remote = { host: '10.0.0.5', port: 7070, key }
  assert.deepEqual(read(formatSignerAddress(remote)), { value: remote })
  assert.deepEqual(read(`TLS://10.0.0.5:7070/${key.toUpperCase()}`), { value: remote })
  assert.deepEqual(
    [read('Off'), signerAddressOrOff.fromYaml(false)],
    [{ value: undefined }, { value: undefined }],
  )
  for (const wrong of [
    '',
    `/${'x'.repeat(107)}`,
    'tls://10.0.0.5:7070',
    `tls://10.0.0.5:0/${key}`,
    `https://10.0.0.5:7070/${key}`,
    `tls://a:1/${key}/x`,
  ])
    assert.ok('needed' in read(wrong), wrong)
})
