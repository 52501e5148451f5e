import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commitmentOf } from '../../../../src/node/blob-api/commitment.ts'

/** Made with go-square 3.0.2, Celestia's own library: length of the data, and the commitment. */
const vectors = [
  [1, 'Vcq3DJZyDuy/Q9ncHEh5wNeNr/W2ry08Q6+UEHRFcY0='],
  [478, 'Kow+tS5rSSdVZykdwBwEfG6raQIzVGE8PhCAcQrdEA8='],
  [479, 'IrZ+j0F/0BznwVrBNp/JwDPATaoLhsf2D+fwAIjaE5s='],
  [960, '0ahwfiUxwYrqhWELLXIcVuE5iVJRjo9aICE4U7uvIig='],
  [961, 'BmokBoFRwHNky+QmDwEVo6JSf1Kzpeb90vY02gBJk+0='],
  [30847, 'G4AchjEXrlriYofG8vHEREF5VzuJV2VKBSwXur+f3fE='],
  [31329, '7LLeNSTYptpZLJSz5xnX4sUuwdJsjzbhoJDRwVmUtlA='],
  [62176, 'q5Lr6+6tHqg86GLtXPEN7+q7dY4IfRVCCUuJWFpc5oA='],
  [250000, 'AB9aL2lyO/yMVfLkkYtWWNqJqtYsFN48BVSmlexXnI8='],
] as const

test('a commitment is the one that Celestia computes, for sizes around each change of the form', () => {
  const namespace = Buffer.from('rollup'.padStart(29, '\0'))
  for (const [length, commitment] of vectors) {
    const data = Uint8Array.from({ length }, (_, at) => (at * 7) % 256)
    assert.equal(Buffer.from(commitmentOf(namespace, data)).toString('base64'), commitment, `${length} bytes`)
  }
})
