// One message: its content, its timeline from submission to finality, and its inclusion proof.
import type { MessageState } from '../../client/index.ts'
import type { FinalityProofJson, Verdict as ProofVerdict, Proven } from '../../proofs/index.ts'
import { errorMessage } from '../../util/errors.ts'
import { atCurrentRate } from '../../util/rate-text.ts'
import { escapeInvisible } from '../../util/visible-text.ts'
import { Attesters } from '../components/attesters.tsx'
import {
  BlockLink,
  Card,
  countOf,
  Download,
  Facts,
  Hash,
  Link,
  NamespaceLink,
  Page,
  Placeholder,
  Time,
  validatorName,
  Verdict,
} from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { ContentDetails } from '../components/message-content.tsx'
import { client } from '../data/api.ts'
import { loadOrder } from '../data/blocks.ts'
import { finalHeight, isConfined, live, status } from '../data/feed.ts'
import { loadPool } from '../data/pool.ts'
import { verify } from '../data/verifier.ts'
import { merkleSteps } from '../logic/merkle-steps.ts'
import { batchOfMessage } from '../logic/order.ts'
import { describeRejection } from '../logic/rejection.ts'
import { preciseTimeText } from '../logic/times.ts'

type ProvenMessage = Proven & { readonly kind: 'finality' }

export function MessageView({ id }: { id: string }) {
  const loaded = useAsync(() => load(id), [id], {
    pollMs: (value) => (value?.state.state === 'pending' ? 300 : 1_000),
    isSettled: (value) => value?.verdict?.ok === true,
  })
  const { state, proof, verdict, refusal } = loaded.value ?? {}
  return (
    <Page
      title="Message"
      lead={<code class="whole">{id}</code>}
      actions={
        verdict?.ok && (
          <Download name={`proof-${id.slice(0, 8)}.json`} value={proof}>
            Download proof
          </Download>
        )
      }
    >
      {state === undefined ? (
        <Placeholder loaded={loaded} empty="This node has no message with this id." />
      ) : refusal !== undefined ? (
        <Verdict ok={false}>
          The node calls this message final, but does not return its proof{refusal}
        </Verdict>
      ) : verdict === undefined || proof === undefined ? (
        <>
          <NotFinal {...state} />
          {state.state === 'pending' && !isConfined.value && <PendingContent id={id} />}
        </>
      ) : verdict.ok ? (
        <Final id={id} path={proof.path} proven={verdict} />
      ) : (
        <Verdict ok={false}>Invalid proof: {describeRejection(verdict)}.</Verdict>
      )}
    </Page>
  )
}

function NotFinal({ state, reason }: MessageState) {
  return (
    <Card title="Timeline">
      <ol class="timeline">
        <li>Accepted and stored by a node</li>
        {state === 'pending' ? (
          <li class="now">
            Pending
            {live.value &&
              `: block ${live.value.height.toLocaleString()} has ${live.value.committed.length} pool commitments so far`}
          </li>
        ) : (
          <li class="bad">
            {state === 'expired' ? 'Expired' : 'Rejected'}: {escapeInvisible(reason ?? 'no reason given')}
          </li>
        )}
      </ol>
    </Card>
  )
}

/** Nodes return the data of a pending message only in the list that the pool's view shows. */
function PendingContent({ id }: { id: string }) {
  const load = async () => (await loadPool()).messages.find((each) => each.id === id)
  const { value: message } = useAsync(load, [id], { isSettled: (found) => found !== undefined })
  return message === undefined ? null : (
    <ContentDetails message={{ height: finalHeight.value + 1, ...message }} />
  )
}

function Final({ id, path, proven }: { id: string; path: readonly string[]; proven: ProvenMessage }) {
  const { message, block, index } = proven
  const { height, time, messageCount } = block.header
  const steps = merkleSteps(id, { index, size: messageCount, path })
  return (
    <>
      <Verdict ok>Final. The inclusion proof was verified in your browser against the genesis.</Verdict>
      <div class="columns">
        <div class="stack">
          <ContentDetails message={{ id, height, time, ...message }} />
          <Card>
            <Facts
              rows={[
                [
                  'Position',
                  <>
                    block <BlockLink height={height} />, index {index}
                  </>,
                ],
                ['Namespace', <NamespaceLink namespace={message.namespace} />],
                ['Block time', <Time at={time} />],
                ['Nonce', message.timestamp || undefined],
                ['Expiry', expiryText(message.expiresAt, height)],
              ]}
            />
          </Card>
          <details class="card">
            <summary>Merkle path</summary>
            <ol class="hashes">
              {steps.map(({ hash, sibling }, at) => (
                <li key={hash}>
                  {sibling === undefined ? (
                    'Leaf hash of the message id'
                  ) : (
                    <>
                      With {sibling.side} sibling <Hash of={sibling.hash} />
                    </>
                  )}{' '}
                  → <Hash of={hash} />
                  {at === steps.length - 1 && `, the sequence root of block ${height}`}
                </li>
              ))}
            </ol>
          </details>
        </div>
        <Timeline id={id} height={height} index={index} />
      </div>
    </>
  )
}

function Timeline({ id, height, index }: { id: string; height: number; index: number }) {
  const order = useAsync(async () => (isConfined.value ? undefined : loadOrder(height)), [height], {
    isSettled: (order) => order !== undefined,
  }).value
  const batch = order?.ok ? batchOfMessage(order.batches, index) : undefined
  return (
    <Card
      title="Timeline"
      aside={
        !isConfined.value && <Link to={{ view: 'order', height, first: index }}>Why this position?</Link>
      }
    >
      <ol class="timeline">
        <li>Accepted and stored by a node</li>
        {batch !== undefined && (
          <li>
            Received by validators
            <ul>
              {[...batch.receivedAt]
                .toSorted(([, a], [, b]) => a - b)
                .map(([validator, at]) => (
                  <li key={validator}>
                    {preciseTimeText(at)} · {validatorName(validator)}
                  </li>
                ))}
            </ul>
          </li>
        )}
        <li>
          Finalized in block <BlockLink height={height} />
        </li>
        <Attesters id={id} height={height} />
      </ol>
    </Card>
  )
}

interface Loaded {
  readonly state: MessageState
  readonly proof?: FinalityProofJson
  readonly verdict?: ProofVerdict<ProvenMessage>
  /** Ends the sentence that says that the node does not return the proof. */
  readonly refusal?: string
}

async function load(id: string): Promise<Loaded | undefined> {
  const state = await client.message(id)
  if (state?.state !== 'final') return state && { state }
  let proof: FinalityProofJson | undefined
  try {
    proof = (await client.proof(id)) as FinalityProofJson | undefined
  } catch (error) {
    // Without the node's verdict, the error would make a writer who may not read send the message again.
    return { state, refusal: `: ${escapeInvisible(errorMessage(error))}` }
  }
  if (proof === undefined) return { state, refusal: '.' }
  const verdict = await verify({ kind: 'proof', proof, subject: { kind: 'finality', id } })
  return { state, proof, verdict: verdict as ProofVerdict<ProvenMessage> }
}

function expiryText(expiresAt: number | undefined, height: number): string | undefined {
  if (expiresAt === undefined) return undefined
  const block = `block ${expiresAt.toLocaleString()}`
  if (expiresAt <= height) return block
  const time = atCurrentRate(expiresAt - height, status.value?.blocksPerDay)
  return `${block}, which is ${countOf(expiresAt - height, 'block')} later${time}`
}
