// test/full/http/credentials.test.ts presents a certificate to a real proxy.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetchWithCertificate } from '../../../../src/client/tls/index.ts'

test('a path in place of the contents of a file is refused by name', () => {
  const pem = '-----BEGIN CERTIFICATE-----\n'
  for (const name of ['cert', 'key', 'ca'])
    assert.throws(() => fetchWithCertificate({ cert: pem, key: pem, [name]: 'tls/client.pem' }), {
      message: `${name} is not in PEM format; pass the contents of the file, not its path`,
    })
})
