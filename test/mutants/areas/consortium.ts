// Bugs in what the operators of a consortium do after its launch.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'rotated-record-looks-stale',
    patch: { file: 'state/home/key-rotation.ts', from: 'votingKey }, number,', to: 'votingKey }, 0,' },
    killedBy: 'rotated keys wait until --finish',
  },
  {
    name: 'rotation-halts-the-chain',
    patch: {
      file: 'state/home/key-rotation.ts',
      from: 'powerTotal - power >= quorum',
      to: 'powerTotal >= quorum',
    },
    killedBy: 'keys stay in place while the node runs, or if the chain needs them',
  },
  {
    name: 'repeated-rotation-overwrites-old-keys',
    patch: {
      file: 'state/home/key-rotation.ts',
      from: '!isRecordOf(votingKey, paths.signingRecord)',
      to: 'true',
    },
    killedBy: 'an interrupted rotation is completed',
  },
  {
    name: 'signed-list-is-forgotten',
    patch: {
      file: 'node/replica/attesting/kept-lists.ts',
      from: 'for (const list of signed) this.noteSigned(list)',
      to: '',
    },
    killedBy: 'a list that was signed but not stored is awaited too',
  },
  {
    name: 'mailed-genesis-refused',
    patch: {
      file: 'client/connect/settings.ts',
      from: 'trustGenesis(asSent(content))',
      to: 'trustGenesis(content)',
    },
    killedBy: 'a genesis file may have come by email or chat',
  },
  {
    name: 'recovering-validator-called-absent',
    patch: { file: 'node/process/health/signing-view.ts', from: '!recovering.includes(each)', to: 'true' },
    killedBy: 'a validator names those whom it waits for',
  },
  {
    name: 'former-validator-opens-request',
    patch: { file: 'state/membership/board.ts', from: 'signer.power === 0 || ', to: '' },
    killedBy: 'only what a current validator has signed for the next set of this chain counts',
  },
  {
    name: 'replay-displaces-approval',
    patch: {
      file: 'state/membership/board.ts',
      from: 'approved.sort(byLatestExpiry)',
      to: 'approved.reverse()',
    },
    killedBy: "a validator's rivals displace only its own approvals",
  },
  {
    name: 'request-expires-by-the-clock-alone',
    patch: { file: 'state/membership/progress.ts', from: 'Math.max(finalBlockTime + 1, clock)', to: 'clock' },
    killedBy: "a request expires by the chain's time or the clock",
  },
  {
    name: 'one-validator-ends-grace-period',
    patch: {
      file: 'node/network/peers/denials.ts',
      from: 'exceedsFaulty(newest.thresholds, powerOf(newest.powers, deniers.get(peerId) ?? []))',
      to: 'deniers.has(peerId)',
    },
    killedBy: "the denials of f + 1 voting power end a former validator's ten minutes",
  },
  {
    name: 'review-hides-entries',
    patch: {
      file: 'state/membership/current-set.ts',
      from: 'Buffer.compare(rebuilt, bytes) !== 0',
      to: 'rebuilt.length === 0',
    },
    killedBy: 'requests that differ in any field have different reviews',
  },
  {
    name: 'review-hides-vrf-key',
    patch: {
      file: 'cli/commands/validators/review.ts',
      from: '{ name, power, votingKey, vrfKey, peerId } = validator',
      to: '{ name, power, votingKey, peerId } = validator, vrfKey = 0',
    },
    killedBy: 'requests that differ in any byte have different reviews',
  },
  {
    name: 'copy-of-junk-is-examined',
    patch: { file: 'state/membership/board.ts', from: ' || record.hashes.has(hash)', to: '' },
    killedBy: 'copies of a signed message are not examined again',
  },
  {
    name: 'junk-paced-by-count',
    patch: {
      file: 'node/process/change-requests.ts',
      from: 'restFactor * (elapsedMs() - this.#sliceFrom)',
      to: 'restFactor * sliceMs',
    },
    killedBy: 'junk gets a quarter of the time',
  },
  {
    name: 'denial-misses-rotation',
    patch: { file: 'state/membership/denials.ts', from: 'keysByLatest.get(latest) ?? []', to: 'named' },
    killedBy: 'a name denies the keys of its rotations',
  },
  {
    name: 'announced-denial-costs-quorum',
    patch: { file: 'state/membership/denials.ts', from: 'power > leftPower', to: 'false' },
    killedBy: 'announced denials never cost a node its quorum',
  },
  {
    name: 'recorded-denial-ignores-applied-change',
    patch: {
      file: 'node/network/peers/denials.ts',
      from: 'Object.keys(this.#recorded).length > 0',
      to: 'false',
    },
    killedBy: 'the keys that release 0.9.0 recorded',
  },
  {
    name: 'withheld-signature-ignored',
    patch: { file: 'node/process/accounts/open-requests.ts', from: 'sum + each.power', to: 'sum' },
    killedBy: "a request may have a quorum if only a denied validator's signature is missing",
  },
] satisfies Mutant[]
