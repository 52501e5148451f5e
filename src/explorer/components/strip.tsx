// The block strip: the height in progress on the left, then final blocks, newest first.
import { durationOf } from '../../core/codec/index.ts'
import { blocks, live, status, validators } from '../data/feed.ts'
import type { HeightSummary, LiveView } from '../data/replies.ts'
import { hrefOf } from '../logic/routes.ts'
import { phaseNames, timeToFinality } from '../logic/stats.ts'
import { ageOf, countOf, isActive, validatorName } from './common.tsx'
import { useFrozenWhileInUse, useNow } from './hooks.ts'

const shownMax = 40

export function Strip() {
  const latest = blocks.value.slice(-shownMax).reverse()
  const { value: shown = [], holder } = useFrozenWhileInUse(latest.length === 0 ? undefined : latest)
  const now = useNow()
  return (
    <div>
      <div class="strip-title">
        <h2>Latest blocks</h2>
        <PhaseLegend />
      </div>
      <ol class="strip" {...holder} aria-label="Latest blocks">
        <li>{live.value !== undefined && <NextBlock view={live.value} />}</li>
        {shown.map((block, at) => (
          <li key={block.height}>
            <BlockCard block={block} now={now} isTabStop={at === 0} />
          </li>
        ))}
      </ol>
    </div>
  )
}

function NextBlock({ view }: { view: LiveView }) {
  const set = (validators.value?.validators ?? []).filter(isActive)
  const phase = phaseNames.find(([name]) => name === view.phase)?.[1]
  const [voters, step] = latestVotes(view)
  const isSyncing = status.value?.reasonCode === 'catching-up'
  return (
    <div class="block next">
      <strong>#{view.height.toLocaleString()}</strong>
      <span>
        {phase === undefined ? (isSyncing ? 'Syncing' : 'Idle') : `${phase} · ${validatorName(view.leader)}`}
      </span>
      <span class="votes" aria-hidden="true">
        {set.map(({ index }) => (
          <span
            key={index}
            class={phase !== undefined && voters.includes(index) ? 'done' : ''}
            title={validatorName(index)}
          />
        ))}
      </span>
      <span class="quiet">
        {phase !== undefined
          ? `${voters.length} of ${set.length} ${step}`
          : isSyncing
            ? 'Fetching from peers'
            : 'Awaiting messages'}
      </span>
    </div>
  )
}

/** The furthest voting step so far, and the validators that have completed it. */
function latestVotes({ committed, notarized, finalized }: LiveView): readonly [readonly number[], string] {
  if (finalized.length > 0) return [finalized, 'finalize votes']
  if (notarized.length > 0) return [notarized, 'notarize votes']
  return [committed, 'commitments']
}

/** Only one card is a tab stop; the arrow keys reach the other blocks. */
function BlockCard({ block, now, isTabStop }: { block: HeightSummary; now: number; isTabStop: boolean }) {
  const total = timeToFinality(block.phases)
  return (
    <a class="block" href={hrefOf({ view: 'block', height: block.height })} tabIndex={isTabStop ? 0 : -1}>
      <strong>
        #{block.height.toLocaleString()}{' '}
        <span class="check" role="img" aria-label="verified" title="Verified in this browser">
          ✓
        </span>
      </strong>
      <span>{countOf(block.messageCount, 'message')}</span>
      <PhaseBar phases={block.phases} />
      <span class="quiet">
        <span title="Time to finality">{total === undefined ? '–' : durationOf(total)}</span>{' '}
        <span>{ageOf(block.time, now)}</span>
      </span>
    </a>
  )
}

/** Segment widths are proportional to the phase durations, which the label gives as text. */
export function PhaseBar({ phases }: { phases: HeightSummary['phases'] }) {
  const parts = phaseNames.flatMap(([phase, name]) => {
    const ms = phases?.[phase]
    return ms === undefined ? [] : [{ phase, name, ms }]
  })
  const label = parts.map(({ name, ms }) => `${name} ${durationOf(ms)}`).join(', ')
  if (parts.length === 0) return <span class="phases" title="Not timed by this node" />
  return (
    <span class="phases" role="img" aria-label={label} title={label}>
      {parts.map(({ phase, ms }) => (
        <span key={phase} class={phase} style={{ flexGrow: Math.max(ms, 0.5) }} />
      ))}
    </span>
  )
}

/** Includes each phase's duration if `phases` is given. */
export function PhaseLegend({ phases }: { phases?: HeightSummary['phases'] }) {
  return (
    <span class="legend">
      {phaseNames.map(([phase, name]) => (
        <span key={phase}>
          <span class={`swatch ${phase}`} aria-hidden="true" />
          {name} {phases?.[phase] !== undefined && durationOf(phases[phase])}
        </span>
      ))}
    </span>
  )
}
