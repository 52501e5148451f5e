// One block: its verification result, leader, signers, timing and messages.
import { useState } from 'preact/hooks'
import { durationOf } from '../../core/codec/index.ts'
import {
  Card,
  countOf,
  Facts,
  Link,
  LinkButton,
  Page,
  Placeholder,
  Time,
  Verdict,
  validatorName,
  validatorNames,
} from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { firstRows, MessageTable } from '../components/message-table.tsx'
import { PhaseBar, PhaseLegend } from '../components/strip.tsx'
import { loadBlock, loadSummaries } from '../data/blocks.ts'
import { hasBlock } from '../data/feed.ts'
import type { HeightSummary } from '../data/replies.ts'
import { describeRejection } from '../logic/rejection.ts'
import { timeToFinality } from '../logic/stats.ts'

export function BlockView({ height }: { height: number }) {
  const [rows, setRows] = useState(firstRows)
  const loaded = useAsync(() => load(height, rows), [height, rows], {
    keepsPrevious: true,
    pollMs: 1_000,
    isSettled: (block) => block !== undefined,
  })
  const { value } = loaded
  const actions = (
    <>
      <LinkButton to={hasBlock(height - 1) && { view: 'block', height: height - 1 }}>← Previous</LinkButton>
      <LinkButton to={hasBlock(height + 1) && { view: 'block', height: height + 1 }}>Next →</LinkButton>
    </>
  )
  return (
    <Page title={`Block ${height.toLocaleString()}`} lead={height === 0 && 'Genesis'} actions={actions}>
      {value === undefined ? (
        <Placeholder loaded={loaded} empty="This block is not final yet." />
      ) : (
        <>
          {!value.ok && <Verdict ok={false}>Verification failed: {describeRejection(value)}.</Verdict>}
          {value.ok && height > 0 && (
            <Verdict ok>
              Verified in your browser: a quorum finalized this block with exactly these messages.
            </Verdict>
          )}
          <Card>
            <Facts
              rows={[
                ['Id', <code>{value.block.id}</code>],
                ['Time', <Time at={value.block.time} />],
                ...(value.summary === undefined ? [] : summaryRows(value.summary)),
              ]}
            />
          </Card>
          <Card
            title={countOf(value.messageCount, 'message')}
            aside={value.messageCount > 1 && <Link to={{ view: 'order', height }}>Why this order?</Link>}
          >
            {value.messageCount > 0 && (
              <MessageTable
                messages={value.block.messages.map((each) => ({ ...each, height, time: value.block.time }))}
                total={value.messageCount}
                onMore={setRows}
                omit="Age"
              />
            )}
          </Card>
        </>
      )}
    </Page>
  )
}

function summaryRows({ leader, view, phases, attached, voted }: HeightSummary) {
  const total = timeToFinality(phases)
  return [
    ['Leader', `${validatorName(leader)}${view === 0 ? '' : ` (view ${view})`}`],
    [
      'Time to finality',
      total === undefined ? (
        'not timed by this node'
      ) : (
        <>
          {durationOf(total)} <PhaseBar phases={phases} /> <PhaseLegend phases={phases} />
        </>
      ),
    ],
    ['Pool commitments', validatorNames(attached)],
    ['Finalize votes', validatorNames(voted)],
  ] as const
}

async function load(height: number, rows: number) {
  const [block, [summary]] = await Promise.all([
    loadBlock(height, rows),
    height === 0 ? [] : loadSummaries(height, 1),
  ])
  return block && { ...block, summary }
}
