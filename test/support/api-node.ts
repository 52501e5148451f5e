// A fake node in memory behind the HTTP API. Tests decide when a block becomes final and which messages are refused or
// wait.
import type {
  ApiPorts,
  AttestationsView,
  BlockOrderView,
  BlockView,
  FinalBlockEvent,
  HeightSummary,
  MessagePosition,
  MessageState,
  PeerView,
  PoolMessage,
  ProgressView,
  ProofText,
  Readiness,
  SignedOutcome,
  SignedSubmission,
  SigningView,
  StateRootView,
  Submission,
  SubmitRefusal,
  ValidatorSetView,
  WarningView,
} from '../../src/node/api/index.ts'
import { bytesToHex, defaultLimits, encodeValidators } from '../../src/core/codec/index.ts'
import type {
  BatchId,
  BlockId,
  Evidence,
  Hash,
  Message,
  MessageId,
  PeerId,
  PublicKey,
} from '../../src/core/types/index.ts'
import {
  aBlock,
  aCommitment,
  genesisTime,
  hashOf,
  idOf,
  signatureOf,
  validators,
  votes,
} from './api-samples.ts'

interface WaitingForKey {
  readonly key: string
  readonly answer: (isThere: boolean) => void
}

/** Public members are for tests to read and set. */
export class FakeNode implements ApiPorts {
  /** Refusal of the next submission. */
  refusal: SubmitRefusal | undefined
  outcome: SignedOutcome = { kind: 'accepted' }
  ready: Readiness = { isReady: true }
  signing: SigningView = { isSigning: true, code: 'signing', reason: 'signing' }
  warnings: WarningView[] = []
  root: StateRootView = { hash: null, left: null, right: null }
  /** Proofs of the trie's keys (hex), and of pending messages. */
  readonly proofs = new Map<string, string>()
  readonly pendingKeys = new Set<string>()
  readonly submissions: { messages: readonly Message[]; address: string }[] = []
  readonly signed: { kind: string; signed: SignedSubmission }[] = []
  evidenceHeld: Evidence[] = []
  failure: Error | undefined
  metrics: string | undefined
  readonly #blocks: BlockView[] = [{ kind: 'genesis', id: hashOf<BlockId>('genesis'), time: genesisTime }]
  readonly #states = new Map<MessageId, MessageState>()
  readonly #pending = new Map<MessageId, Message>()
  readonly #listeners = new Set<(event: FinalBlockEvent) => void>()
  readonly #waitingForKeys = new Set<WaitingForKey>()
  readonly #submissionWaiters: (() => void)[] = []

  get listenerCount(): number {
    return this.#listeners.size
  }

  /** Resolves when the next submission is accepted. */
  nextSubmission(): Promise<void> {
    return new Promise((resolve) => this.#submissionWaiters.push(resolve))
  }

  /** Makes a block of all pending messages, or of the first ones; without any it is empty. */
  finalise(most = Number.POSITIVE_INFINITY): BlockView {
    const messages = [...this.#pending].slice(0, most).map(([id, message]) => ({ id, message }))
    for (const { id } of messages) this.#pending.delete(id)
    const height = this.#blocks.length
    const view = aBlock(height, messages)
    this.#blocks.push(view)
    for (const [index, { id }] of messages.entries()) this.#states.set(id, { state: 'final', height, index })
    this.#announce({ height, messageIds: messages.map(({ id }) => id), dropped: [] })
    return view
  }

  /** Lets a pending message expire. */
  expire(id: MessageId, reason: string): void {
    this.#pending.delete(id)
    this.#states.set(id, { state: 'expired', reason })
    this.#announce({
      height: this.#blocks.length,
      messageIds: [],
      dropped: [{ id, state: 'expired', reason }],
    })
  }

  /** Adds a key with its proof to the trie. */
  prove(keyHex: string, proof: string): void {
    this.pendingKeys.delete(keyHex)
    this.proofs.set(keyHex, proof)
    for (const { key, answer } of this.#waitingForKeys) if (key === keyHex) answer(true)
  }

  /** Proofs by their subject. The routes return them unchanged. */
  readonly proofTexts = new Map<string, string>()

  async finalityProof(
    id: MessageId,
    { withTrie }: { withTrie: boolean; height?: number },
  ): Promise<ProofText> {
    return this.proofTexts.get(`message ${id}${withTrie ? ' with trie' : ''}`)
  }

  /** A proof is valid if it is the one that this node has for a final message. */
  async provenPosition(proof: Uint8Array, _height: number): ReturnType<ApiPorts['provenPosition']> {
    for (const [id, state] of this.#states)
      if (state.state === 'final' && this.proofTexts.get(`message ${id}`) === Buffer.from(proof).toString())
        return { id, height: state.height, index: state.index }
    return undefined
  }

  async positionProofs(_positions: readonly MessagePosition[]): Promise<readonly object[]> {
    return []
  }

  async namespaceProof(namespace: string, range: { from: number; count: number }): Promise<ProofText> {
    return this.proofTexts.get(`namespace ${namespace} from ${range.from} count ${range.count}`)
  }

  async spanProof(namespace: string, range: { from: number; to: number }): Promise<ProofText> {
    return this.proofTexts.get(`spans ${namespace} from ${range.from} to ${range.to}`)
  }

  async selectionProof(..._: Parameters<ApiPorts['selectionProof']>): Promise<ProofText> {
    return undefined
  }

  async firstNamespaceHeight(): Promise<number> {
    return this.firstHeight()
  }

  async trieProof(key: Uint8Array, height: number | undefined): ReturnType<ApiPorts['trieProof']> {
    return this.proofTexts.get(`key ${bytesToHex(key)} at ${height ?? 'latest'}`)
  }

  async trieRangeProof(
    ...[key, { from }]: Parameters<ApiPorts['trieRangeProof']>
  ): Promise<ProofText | 'too-old'> {
    return this.proofTexts.get(`key ${bytesToHex(key)} from ${from}`)
  }

  async headers({ from, count }: { from: number; count: number }): Promise<ProofText> {
    return this.proofTexts.get(`headers from ${from} count ${count}`)
  }

  readonly attestationsOf = new Map<number, AttestationsView | 'busy'>()

  async attestations(height: number): Promise<AttestationsView | 'busy' | undefined> {
    return this.attestationsOf.get(height)
  }

  rangeAttestations: ApiPorts['rangeAttestations'] = async () => undefined
  attesters: ApiPorts['attesters'] = async () => ({ cards: [], lists: [], newest: undefined })

  receipt(ids: readonly MessageId[]): string {
    const signature = bytesToHex(signatureOf('receipt'))
    const body = { type: 'diseq/1/receipt', node: hashOf('node'), time: genesisTime, finalHeight: 0, ids }
    return JSON.stringify({ ...body, signature })
  }

  get waitingForKeyCount(): number {
    return this.#waitingForKeys.size
  }

  async submitMessages(
    messages: readonly Message[],
    context: { readonly address: string },
  ): Promise<Submission> {
    if (this.failure !== undefined) throw this.failure
    const { refusal } = this
    if (refusal !== undefined) return refusal
    const expired = messages.findIndex(
      ({ expiresAt }) => expiresAt !== undefined && expiresAt <= this.tipHeight(),
    )
    if (expired >= 0) {
      return { kind: 'refused', code: 'expired', reason: 'The message has expired.', index: expired } as const
    }
    this.submissions.push({ messages, address: context.address })
    const ids = messages.map(idOf)
    const duplicates: number[] = []
    for (const [index, id] of ids.entries()) {
      if (this.#states.has(id)) {
        duplicates.push(index)
        continue
      }
      this.#states.set(id, { state: 'pending' })
      this.#pending.set(id, messages[index] as Message)
    }
    for (const resolve of this.#submissionWaiters.splice(0)) resolve()
    return { kind: 'accepted', ids, duplicates } as const
  }

  async messageStates(ids: readonly MessageId[]): Promise<readonly MessageState[]> {
    return ids.map((id) => this.#states.get(id) ?? { state: 'unknown' })
  }

  isPending(id: MessageId): boolean {
    return this.#pending.has(id)
  }

  tip(): ReturnType<ApiPorts['tip']> {
    const view = this.#blocks.at(-1) as BlockView
    return { height: this.tipHeight(), blockId: view.kind === 'genesis' ? view.id : view.block.id }
  }

  onFinalBlock(listener: (event: FinalBlockEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  bestKnownHeight(): number {
    return this.tipHeight()
  }

  heightOfBlock(id: BlockId): number | undefined {
    const height = this.#blocks.findIndex(
      (view) => (view.kind === 'genesis' ? view.id : view.block.id) === id,
    )
    return height < 0 ? undefined : height
  }

  /** First block that it has. */
  first = 1

  firstHeight(): number {
    return this.first
  }

  tipHeight(): number {
    return this.#blocks.length - 1
  }

  async block(height: number): Promise<BlockView | undefined> {
    return height > 0 && height < this.first ? undefined : this.#blocks[height]
  }

  async messageAt({ height, index }: MessagePosition): Promise<Message | undefined> {
    const view = height < this.first ? undefined : this.#blocks[height]
    return view?.kind === 'final' ? view.messages[index]?.message : undefined
  }

  async blockTime(height: number): Promise<number | undefined> {
    const view = this.#blocks[height]
    return view?.kind === 'final' ? view.block.header.time : undefined
  }

  // An index that covers nothing. test/unit/node/api/namespaces.test.ts uses the real one.
  indexedHeight: ApiPorts['indexedHeight'] = () => 0
  heightAt: ApiPorts['heightAt'] = async () => 1
  readLog: ApiPorts['readLog'] = async () => ({
    messages: [],
    next: { height: 1, index: 0 },
    isEnd: true,
    height: 0,
  })
  namespaces: ApiPorts['namespaces'] = async () => ({ namespaces: [], next: null, height: 0 })
  nextHeightWith: ApiPorts['nextHeightWith'] = async (_namespaces, from) => from
  countedHeight: ApiPorts['countedHeight'] = () => 0
  usage: ApiPorts['usage'] = async () => ({
    ...{ namespaces: [], total: { messages: 0, bytes: 0 }, next: null },
    ...{ from: 1, to: 0, isPruned: false, isOpen: true },
  })

  async messagePositions(ids: readonly MessageId[], height: number) {
    return ids.map((id) => {
      for (let at = height; at >= 1; at -= 1) {
        const view = this.#blocks[at]
        const index = view?.kind === 'final' ? view.messages.findIndex((each) => each.id === id) : -1
        if (index >= 0) return { height: at, index }
      }
      return undefined
    })
  }

  async blockOrder(height: number): Promise<BlockOrderView | undefined> {
    const view = this.#blocks[height]
    if (view?.kind !== 'final') return undefined
    const { block, messages } = view
    const author = hashOf<PublicKey>('node 0')
    return { block, batches: [{ id: hashOf<BatchId>('batch'), author, messageCount: messages.length }] }
  }

  progress(): ProgressView {
    const height = this.#blocks.length
    const votes = {
      committed: [0, 1],
      notarized: [],
      finalized: [],
      connected: [0, 1, 3],
      online: [0, 1, 2, 3],
    }
    return { height, view: 0, leader: 2, phase: 'collect', phaseMs: 3, ...votes }
  }

  async heightSummaries({ from, count }: { from: number; count: number }): Promise<HeightSummary[]> {
    return this.#blocks.slice(from, from + count).flatMap((view) => {
      if (view.kind !== 'final') return []
      const { id, header } = view.block
      const { height, time, leader, messageCount } = header
      const phases =
        height % 2 === 1 ? { collect: 1.5, propose: 2, notarize: 3, finalize: 4, store: 0 } : null
      return [
        {
          height,
          id,
          time,
          view: header.view,
          leader,
          messageCount,
          attached: [1],
          voted: [0, 1, 3],
          phases,
        },
      ]
    })
  }

  logLevel: ReturnType<ApiPorts['operator']>['logLevel'] = 'info'
  readonly #pendingListeners = new Set<(messages: readonly PoolMessage[]) => void>()

  onPending(listener: (messages: readonly PoolMessage[]) => void): () => void {
    this.#pendingListeners.add(listener)
    return () => this.#pendingListeners.delete(listener)
  }

  /** A message enters the pool. */
  enterPool(message: Message): void {
    const pooled = { id: idOf(message), message, receivedAt: genesisTime, listedBy: [] }
    for (const listener of this.#pendingListeners) listener([pooled])
  }

  access() {
    const rights = { reads: ['*'], writes: ['*'] }
    const anonymous = { anonymousPeers: rights, anonymousClients: rights }
    const lists = {
      validators: [],
      unowned: [],
      restored: [],
      requests: [],
      hasAllRequests: true,
      successors: [],
      deniedCompanies: [],
      peers: [],
      accounts: [],
      refusedPeers: [],
      refusedTokens: [],
    }
    return { setNumber: 0, ...lists, ...anonymous }
  }

  async admitIncoming() {
    return { admitted: [] }
  }

  operator() {
    const alarm = { name: 'DiseqNoQuorum', problem: 'alone', remedy: 'its network' }
    const peer = { peerId: null, validator: 1, address: '/ip4/127.0.0.1/tcp/1', reason: 'connection refused' }
    const { logLevel } = this
    return {
      alarms: [alarm],
      p2pAddresses: ['/ip4/192.0.2.1/tcp/9080'],
      unreachable: [peer],
      refused: [],
      disk: { freeBytes: 1, daysLeft: 2.5 },
      logLevel,
    }
  }

  setLogLevel(level: FakeNode['logLevel']): void {
    this.logLevel = level
  }

  changeRequests(): ReturnType<ApiPorts['changeRequests']> {
    return { height: this.tipHeight(), requests: [] }
  }

  genesisText(): string {
    return '{\n  "chainId": "test"\n}\n'
  }

  limits() {
    return defaultLimits
  }

  validators() {
    const signing = { isSigning: true, code: 'signing', reason: 'signing' } as const
    const activity = { signing, missedVotes: 0, lastSignedHeight: null }
    return {
      faultModel: 'byzantine',
      powerTotal: 4,
      faultyMax: 1,
      quorum: 3,
      recentBlocks: this.tipHeight(),
      validators: validators.map((validator) => ({ ...validator, ...activity })),
    } as const
  }

  async validatorSet(height: number): Promise<ValidatorSetView | undefined> {
    if (height > this.tipHeight() + 2) return undefined
    const bytes = encodeValidators(validators)
    const rules = { number: 0, protocol: 2, firstEra: 0, eraBlocks: 0, limits: defaultLimits }
    return {
      from: 1,
      verifiedFrom: 1,
      set: { ...rules, validators, convicted: [], bytes, hash: hashOf<Hash>('validators') },
    }
  }

  async setChain(after: number): Promise<ProofText> {
    return this.proofTexts.get(`set chain after ${after}`)
  }

  async stateRoot(): Promise<StateRootView> {
    return this.root
  }

  async merkleProof(key: Uint8Array): Promise<string | undefined> {
    return this.proofs.get(bytesToHex(key))
  }

  waitForKey(key: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const keyHex = bytesToHex(key)
    if (this.proofs.has(keyHex)) return Promise.resolve(true)
    if (!this.pendingKeys.has(keyHex)) return Promise.resolve(false)
    return new Promise((resolve) => {
      const waiting = {
        key: keyHex,
        answer: (isThere: boolean) => {
          this.#waitingForKeys.delete(waiting)
          resolve(isThere)
        },
      }
      this.#waitingForKeys.add(waiting)
      signal.addEventListener('abort', () => waiting.answer(false), { once: true })
      for (const told of this.#submissionWaiters.splice(0)) told()
    })
  }

  async submitSigned(kind: 'commit' | 'propose', signed: SignedSubmission): Promise<SignedOutcome> {
    this.signed.push({ kind, signed })
    return this.outcome
  }

  commitments() {
    return { height: this.#blocks.length, view: 0, commitments: [aCommitment(this.#blocks.length)], votes }
  }

  evidence(): readonly Evidence[] {
    return this.evidenceHeld
  }

  readiness(): Readiness {
    return this.ready.isReady
      ? this.ready
      : { ...this.ready, isBehind: this.bestKnownHeight() > this.tipHeight() }
  }

  status() {
    const tip = this.#blocks.at(-1) as BlockView
    return {
      chainId: 'test',
      genesisHash: hashOf<Hash>('genesis'),
      version: '1.2.3',
      protocol: 2,
      peerId: '12D3KooWtest' as PeerId,
      validator: 0,
      firstHeight: this.first,
      finalHeight: this.tipHeight(),
      finalBlockId: tip.kind === 'genesis' ? tip.id : tip.block.id,
      finalBlockTime: tip.kind === 'genesis' ? tip.time : tip.block.header.time,
      stateRoot: hashOf<Hash>('root'),
      height: this.#blocks.length,
      view: 0,
      peerCount: 1,
      permissioned: false,
      startedAt: genesisTime,
      health: { state: 'well' as const, sentence: 'All validators online.' },
      alarms: [],
      faultModel: 'byzantine' as const,
      rules: 1,
      eraBlocks: 0,
      signing: this.signing,
      warnings: this.warnings,
    }
  }

  peers(): readonly PeerView[] {
    const peerId = '12D3KooWother' as PeerId
    return [
      {
        peerId,
        address: '/ip4/127.0.0.1/tcp/1',
        direction: 'inbound',
        validator: null,
        finalHeight: 3,
        latencyMs: 1.5,
      },
    ]
  }

  async wholePool() {
    return this.pool({})
  }

  pool({ limit }: { readonly limit?: number }) {
    const all = [...this.#pending].map(([id, message]) => ({
      id,
      message,
      receivedAt: genesisTime,
      listedBy: [0],
    }))
    const sizeBytes = all.reduce((total, { message }) => total + message.data.length, 0)
    return {
      messageCount: all.length,
      sizeBytes,
      maxBytes: 268_435_456,
      expectedWaitMs: null,
      messages: all.slice(0, limit ?? all.length),
    }
  }

  #announce(event: FinalBlockEvent): void {
    for (const listener of this.#listeners) listener(event)
  }
}

/** A fake node that has metrics. */
export class FakeNodeWithMetrics extends FakeNode {
  metricsText(): string {
    return '# TYPE diseq_height gauge\ndiseq_height 1\n'
  }
}
