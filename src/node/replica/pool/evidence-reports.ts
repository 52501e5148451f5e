// Persists evidence of double-signing, one piece per validator, and submits it to the chain as a message (protocol J1).
// A full pool may refuse that message, so submission is retried after each block, until the pool accepts the message or
// the chain has other evidence against the validator.

import {
  encodePoolCommitmentBody,
  encodeProposalBody,
  encodeVoteBody,
  sizeInBatch,
} from '../../../core/codec/index.ts'
import { makeEvidence, messageOfEvidence } from '../../../core/sequencing/index.ts'
import type { ChainStore } from '../../../state/storage/index.ts'
import type {
  Evidence,
  FaultModel,
  Genesis,
  SignedPayload,
  Statement,
  ValidatorIndex,
} from '../../../core/types/index.ts'
import type { ChainHead } from '../blocks/chain-head.ts'
import type { Log, Transport } from '../ports.ts'
import type { Submissions } from './submission.ts'

export interface EvidenceReportsOptions {
  readonly genesis: Pick<Genesis, 'faultModel'>
  readonly store: Pick<ChainStore, 'saveStep'>
  readonly log: Log
  readonly submissions: Pick<Submissions, 'submit'>
  readonly head: Pick<ChainHead, 'state'>
  readonly transport: Pick<Transport, 'publish'>
  readonly onFatal: (error: unknown) => void
}

interface Kept {
  readonly evidence: Evidence
  /** Size of its message. */
  readonly sizeBytes: number
}

export class EvidenceReports {
  readonly #options: EvidenceReportsOptions
  readonly #evidence = new Map<ValidatorIndex, Kept>()
  /** Validators whose evidence is being submitted or was accepted by the pool. An accepted message stays in the pool
   *  until it is in the chain. */
  readonly #offered = new Set<ValidatorIndex>()

  constructor(options: EvidenceReportsOptions) {
    this.#options = options
  }

  /** One piece of evidence for each validator that double-signed. */
  get evidence(): readonly Evidence[] {
    return [...this.#evidence.values()].map(({ evidence }) => evidence)
  }

  /** Restores the evidence persisted by earlier runs. */
  restore(stored: Iterable<Evidence>): void {
    for (const evidence of stored) this.#keep(evidence)
    this.offer()
  }

  /** Records and gossips two conflicting statements from one validator. */
  report(pair: readonly [Statement, Statement]): void {
    const evidence = evidenceOf(pair, this.#options.genesis.faultModel)
    if (evidence !== undefined && this.add(evidence))
      this.#options.transport.publish({ kind: 'evidence', evidence })
  }

  /** Adds verified evidence. Returns false if it adds nothing to the known evidence against the validator. */
  add(evidence: Evidence): boolean {
    const { validator } = evidence
    const { store, log, onFatal } = this.#options
    if (!this.#keep(evidence)) return false
    log.warn(
      { validator, height: evidence.height, kinds: [evidence.first.kind, evidence.second.kind] },
      'a validator double-signed',
    )
    store.saveStep({ evidence: [evidence] }).catch(onFatal)
    this.offer()
    return true
  }

  /** Submits evidence that is in neither the chain nor the pool. Call after each final block. */
  offer(): void {
    const { submissions, head, onFatal } = this.#options
    for (const [validator, kept] of this.#evidence) {
      if (this.#offered.has(validator) || head.state.convicted.has(validator) || !this.#fits(kept)) continue
      this.#offered.add(validator)
      submissions.submit([messageOfEvidence(kept.evidence)], 'node').then(({ kind }) => {
        if (kind !== 'accepted') this.#offered.delete(validator)
      }, onFatal)
    }
  }

  /** Keeps the first evidence against a validator, or the first that fits a message. Otherwise a validator could escape
   *  conviction for good by sending oversized evidence against itself. */
  #keep(evidence: Evidence): boolean {
    const known = this.#evidence.get(evidence.validator)
    if (known !== undefined && this.#fits(known)) return false
    const kept = { evidence, sizeBytes: sizeInBatch(messageOfEvidence(evidence)) }
    if (known !== undefined && !this.#fits(kept)) return false
    this.#evidence.set(evidence.validator, kept)
    return true
  }

  #fits({ sizeBytes }: Kept): boolean {
    return sizeBytes <= this.#options.head.state.set.limits.maxMessageBytes
  }
}

/** Builds evidence from two statements that the consensus core found to conflict; undefined if they prove no
 *  misbehavior. */
export function evidenceOf(
  [a, b]: readonly [Statement, Statement],
  faultModel: FaultModel,
): Evidence | undefined {
  return makeEvidence({ validator: signerOf(a), payloads: [payloadOf(a), payloadOf(b)], faultModel })
}

function payloadOf(item: Statement): SignedPayload {
  switch (item.kind) {
    case 'vote':
      return { kind: item.vote.kind, bytes: encodeVoteBody(item.vote), signature: item.vote.signature }
    case 'proposal':
      return {
        kind: 'proposal',
        bytes: encodeProposalBody(item.proposal),
        signature: item.proposal.signature,
      }
    case 'pool-commitment':
      return {
        kind: 'pool-commitment',
        bytes: encodePoolCommitmentBody(item.commitment),
        signature: item.commitment.signature,
      }
  }
}

function signerOf(item: Statement): ValidatorIndex {
  if (item.kind === 'vote') return item.vote.validator
  return item.kind === 'proposal' ? item.proposal.leader : item.commitment.validator
}
