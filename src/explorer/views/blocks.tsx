// The list of blocks, newest first. The first page is the verified live feed.
import { durationOf } from '../../core/codec/index.ts'
import {
  ageOf,
  BlockLink,
  Card,
  Hash,
  LinkButton,
  Page,
  Placeholder,
  Table,
  validatorName,
} from '../components/common.tsx'
import { useAsync, useFrozenWhileInUse, useNow } from '../components/hooks.ts'
import { PhaseBar, PhaseLegend } from '../components/strip.tsx'
import { loadSummaries } from '../data/blocks.ts'
import { blocks, finalHeight, firstHeight, hasBlock } from '../data/feed.ts'
import { timeToFinality } from '../logic/stats.ts'

const pageSize = 25

export function BlocksView({ to }: { to?: number }) {
  const from = Math.max(firstHeight.value, (to ?? 0) - pageSize + 1)
  const loaded = useAsync(
    async () => (to === undefined || to < from ? [] : loadSummaries(from, to - from + 1)),
    [from, to],
    { isSettled: (summaries) => summaries.at(-1)?.height === to },
  )
  const latest = to === undefined ? blocks.value.slice(-pageSize) : (loaded.value ?? [])
  const { value: rows = [], holder } = useFrozenWhileInUse(latest.length === 0 ? undefined : latest)
  const now = useNow()
  const older = (rows[0]?.height ?? 0) - 1
  const newer = (to ?? 0) + pageSize
  const pager = (
    <>
      <LinkButton to={to !== undefined && { view: 'blocks', ...(hasBlock(newer + 1) ? { to: newer } : {}) }}>
        ← Newer
      </LinkButton>
      <LinkButton to={older > 0 && hasBlock(older) && { view: 'blocks', to: older }}>Older →</LinkButton>
    </>
  )
  const isLoading = to === undefined && finalHeight.value > 0
  return (
    <Page
      title="Blocks"
      pager={pager}
      lead={
        to === undefined
          ? 'Verified in your browser as they arrive.'
          : 'As reported by this node. Open a block to verify it.'
      }
    >
      <Card
        title={to === undefined ? 'Latest' : `Up to ${to.toLocaleString()}`}
        aside={
          <span class="extra">
            <PhaseLegend />
          </span>
        }
      >
        <div {...holder}>
          {rows.length === 0 ? (
            <Placeholder loaded={isLoading ? {} : loaded} empty="No blocks." />
          ) : (
            <Table
              label="Blocks"
              columns={['Height', 'Id?', 'Leader?', '>Messages', '>Finality', 'Phases?', '>Age']}
            >
              {rows.toReversed().map(({ height, id, leader, messageCount, phases, time }) => {
                const total = timeToFinality(phases)
                return (
                  <tr key={height}>
                    <td>
                      <BlockLink height={height} />
                    </td>
                    <td class="extra quiet">
                      <Hash of={id} />
                    </td>
                    <td class="extra">{validatorName(leader)}</td>
                    <td class="number">{messageCount.toLocaleString()}</td>
                    <td class="number">{total === undefined ? '–' : durationOf(total)}</td>
                    <td class="extra bars">
                      <PhaseBar phases={phases} />
                    </td>
                    <td class="number quiet">{ageOf(time, now)}</td>
                  </tr>
                )
              })}
            </Table>
          )}
        </div>
      </Card>
    </Page>
  )
}
