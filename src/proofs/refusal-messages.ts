// Human-readable messages for proof verification failures.
import { otherGenesisHint, type Refusal, type Refused } from './refusals.ts'

/** Whether a failure was probably caused by another network's genesis file. */
export function isOtherGenesis({ reason, detail }: Refused): boolean {
  return detail.endsWith(otherGenesisHint) || reason === 'other-chain'
}

export const refusalMessages: Readonly<Record<Refusal, string>> = {
  malformed: 'the proof is malformed',
  'other-type': 'it is another kind of proof',
  'bad-header': 'a header is malformed',
  'other-chain': 'a header is for another chain',
  'other-validators': 'a header names the wrong validator set for its height',
  'other-set': 'the validator set does not match the header',
  'bad-set': 'the validator set is malformed',
  'bad-finalization': 'the finalization is malformed',
  'other-height': 'the finalization is for another height',
  'other-block': 'the finalization is for another block',
  'early-view': "the finalization is for a view before the block's",
  'unknown-validator': 'a signer is not a validator at this height',
  'no-quorum': 'the signers are not a quorum',
  'bad-signature': 'a signature is invalid',
  'bad-message': 'a message is malformed',
  'other-message': 'it is for another message',
  'not-in-sequence': 'the message is not at this position in the block',
  'other-namespace': 'a message or the proof is for another namespace',
  'out-of-order': "the namespace's messages are not in ascending order within the block",
  'not-in-namespaces': "these are not exactly the namespace's messages in this block",
  'not-between': 'the neighbours do not enclose the namespace',
  'other-neighbours': 'the neighbours are not leaves of the block at these indexes',
  'broken-link': 'a header does not follow the previous one',
  'time-goes-back': "a header's time is not after the previous one's",
  'not-after-trusted': 'the headers do not follow the trusted block',
  'other-range': 'the headers are not for the requested heights',
  'other-summary': 'the header after a jump does not commit to its summary',
  'skips-set': 'a jump crosses a validator set change',
  'skips-trusted': "a jump covers the checkpoint; fetch a proof that ends at the checkpoint's height",
  'other-key': 'it is for another key',
  'not-in-trie': 'the nodes do not show that the key is in the trie',
  'not-absent': 'the nodes do not show that the key is absent from the trie',
  'bad-evidence': 'the evidence is malformed or shows no conflict',
  'bad-node-key': "the node's key is invalid",
  'same-block': 'both are the same block',
  'two-heights': 'the blocks have different heights',
}
