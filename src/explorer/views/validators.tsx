// Validators: voting power, participation in the last 100 blocks, and evidence of double-signing.
import { durationOf } from '../../core/codec/index.ts'
import { AwaitingRequests } from '../components/awaiting-requests.tsx'
import {
  Badge,
  Card,
  Download,
  Hash,
  isActive,
  Page,
  Placeholder,
  Stats,
  Table,
  Verdict,
  validatorName,
} from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { client, ignoreLag } from '../data/api.ts'
import { loadSummaries } from '../data/blocks.ts'
import { finalHeight, firstHeight, online, status, validators } from '../data/feed.ts'
import type { HeightSummary, ValidatorReply } from '../data/replies.ts'
import { verify } from '../data/verifier.ts'
import { describeRejection } from '../logic/rejection.ts'

const heightsShown = 100

export function ValidatorsView({ to }: { to?: number }) {
  const loaded = useAsync(() => load(to ?? finalHeight.value), [to], { keepsPrevious: true })
  const set = validators.value
  if (set === undefined)
    return (
      <Page title="Validators">
        <Placeholder loaded={loaded} />
      </Page>
    )
  const { heights = [], sets = [], evidence = [] } = loaded.value ?? {}
  const active = set.validators.filter(isActive)
  const isOnline = (index: number) => online.value?.includes(index)
  const deltaMs = status.value?.synchrony?.deltaMs
  const tolerance = `${set.faultModel === 'crash' ? 'crashed' : 'Byzantine'} power${deltaMs === undefined ? '' : `, if delays stay below ${durationOf(deltaMs)}`}`
  return (
    <Page title="Validators" lead="A block is final once a quorum of the voting power has signed it.">
      <AwaitingRequests />
      <Stats
        items={[
          [
            'Online',
            online.value && `${active.filter(({ index }) => isOnline(index)).length} / ${active.length}`,
            'validators',
          ],
          ['Quorum', `${set.quorum} of ${set.powerTotal}`, 'voting power'],
          ['Tolerates', String(set.faultyMax), tolerance],
        ]}
      />
      <Card title="Active set" aside={<Legend />}>
        <Table
          label="Validators"
          columns={[
            'Name',
            'Peer id?',
            'Version?',
            '>Power?',
            'Status',
            '>Led?',
            '>Proposal delay?',
            '>Vote delay?',
            'Participation',
          ]}
        >
          {active.map((validator) => (
            <tr key={validator.index}>
              <th scope="row">
                {validatorName(validator.index)}{' '}
                {validator.index === status.value?.validator && <span class="quiet extra">(this node)</span>}
              </th>
              <td class="extra quiet">
                <Hash of={validator.peerId} />
              </td>
              <td class="extra">{validator.version ?? '–'}</td>
              <td class="extra number">{validator.power}</td>
              <td>
                <Status validator={validator} isOnline={isOnline(validator.index)} />
              </td>
              <td class="extra number">
                {heights.filter(({ leader }) => leader === validator.index).length}
              </td>
              <td class="extra number">{delayText(validator.delays?.proposalMs)}</td>
              <td class="extra number">{delayText(validator.delays?.voteMs)}</td>
              <td class="bars">
                <Participation index={validator.index} heights={heights} sets={sets} />
              </td>
            </tr>
          ))}
        </Table>
        {heights.length > 0 && (
          <p class="note">
            Blocks {heights[0]?.height.toLocaleString()} to {heights.at(-1)?.height.toLocaleString()}, made in{' '}
            {durationOf((heights.at(-1)?.time ?? 0) - (heights[0]?.time ?? 0))}. A block needs only a quorum,
            so a healthy but slower validator is often absent.
          </p>
        )}
      </Card>
      <Card title="Evidence">
        {evidence.length === 0 && (
          <Placeholder loaded={loaded} empty="No validator is known to have double-signed." />
        )}
        {evidence.map(({ validator, proof, verdict }) => (
          <Verdict key={validator} ok={false}>
            {verdict.ok
              ? `${validatorName(validator)} double-signed. The evidence was verified in your browser.`
              : `The node accuses ${validatorName(validator)}, but its evidence is invalid: ${describeRejection(verdict)}.`}{' '}
            <Download name={`evidence-${validator}.json`} value={proof}>
              Download evidence
            </Download>
          </Verdict>
        ))}
      </Card>
    </Page>
  )
}

function delayText(ms: number | null = null): string {
  return ms === null ? '–' : durationOf(ms)
}

function Status({
  validator: { signing, delays },
  isOnline,
}: {
  validator: ValidatorReply
  /** Undefined without the live stream. */
  isOnline: boolean | undefined
}) {
  if (isOnline === undefined) return <>–</>
  // Recent blocks still carry the signatures of a validator that has just gone offline.
  if (!isOnline) return <Badge tone="bad">offline</Badge>
  if (delays?.isSlow === true)
    return (
      <>
        <Badge tone="bad">slow</Badge>{' '}
        {delays.missedTurns > 0 && (
          <span class="quiet">
            missed turns: {delays.missedTurns} of {delays.turns}
          </span>
        )}
      </>
    )
  if (signing === undefined || signing.code === 'unknown') return <Badge tone="neutral">online</Badge>
  return (
    <>
      <Badge tone={signing.isSigning ? 'good' : 'bad'}>{signing.isSigning ? 'signing' : 'not signing'}</Badge>{' '}
      {signing.code !== 'signing' && <span class="quiet">{signing.reason}</span>}
    </>
  )
}

function Legend() {
  return (
    <span class="legend">
      {['led', 'signed', 'absent'].map((mark) => (
        <span key={mark}>
          <span class="participation" aria-hidden="true">
            <span class={mark} />
          </span>{' '}
          {mark}
        </span>
      ))}
    </span>
  )
}

function Participation({
  index,
  heights,
  sets,
}: {
  index: number
  heights: readonly HeightSummary[]
  sets: Sets
}) {
  const marks = heights.map(({ height, leader, attached, voted }) => {
    const set = sets.find(({ from = 1 }) => from <= height)
    // An empty slot keeps the validators' bars aligned.
    if (set !== undefined && !(set.validators[index]?.power ?? 0)) return { height, mark: 'outside' }
    const hasSigned = attached.includes(index) || voted.includes(index)
    return { height, mark: leader === index ? 'led' : hasSigned ? 'signed' : 'absent' }
  })
  const due = marks.filter(({ mark }) => mark !== 'outside')
  if (due.length === 0) return <>–</>
  return (
    <>
      <span class="participation" aria-hidden="true">
        {marks.map(({ height, mark }) => (
          <span key={height} class={mark} />
        ))}
      </span>
      <span class="quiet">
        {due.filter(({ mark }) => mark !== 'absent').length} of {due.length} blocks
      </span>
    </>
  )
}

type Sets = readonly { readonly from?: number; readonly validators: readonly ValidatorReply[] }[]

/** The validator sets of these heights, newest first. */
async function loadSets(first: number, last: number): Promise<Sets> {
  const set = last < first ? undefined : await client.validators({ height: last })
  return set === undefined ? [] : [set, ...(await loadSets(first, Math.min(last, set.from ?? 1) - 1))]
}

async function load(last: number) {
  const first = Math.max(firstHeight.value, last - heightsShown + 1)
  const [heights, sets, evidence = []] = await Promise.all([
    loadSummaries(first, heightsShown),
    loadSets(first, last),
    client.evidence().catch(ignoreLag),
  ])
  const verified = evidence.map(async (each) => ({
    ...each,
    verdict: await verify({
      kind: 'proof',
      proof: each.proof,
      subject: { kind: 'evidence', validator: each.validator },
    }),
  }))
  return { heights, sets, evidence: await Promise.all(verified) }
}
