// Notices above every view, which say why its data may be outdated or incomplete.
import { loadSummaries } from '../data/blocks.ts'
import { finalHeight, genesis, hasBlock, staleness, status } from '../data/feed.ts'
import { tipBeforeReload } from '../data/reload.ts'
import { Verdict } from './common.tsx'
import { refreshErrors, useAsync } from './hooks.ts'

/** @param showsHealth whether the view itself reports outdated data. */
export function Notices({ showsHealth }: { showsHealth: boolean }) {
  const [failed] = refreshErrors.value
  return (
    <>
      {failed && !staleness.value && (
        <Verdict ok={false}>{failed.sentence.replace(/\.?$/, '.')} This view is outdated.</Verdict>
      )}
      {staleness.value && !showsHealth && <Verdict ok={false}>{staleness.value.sentence}</Verdict>}
      {tipBeforeReload && tipBeforeReload.genesisHash === genesis.value?.hash && (
        <ReplacedBlock {...tipBeforeReload} />
      )}
      {status.value?.isReady === false && (
        <p class="empty">
          This node is not ready, so pages and searches cover only the blocks up to {finalHeight.value}.
        </p>
      )}
    </>
  )
}

/** Final blocks never change, so the reload after a restart must not hide that one has. */
function ReplacedBlock({ height, id }: { height: number; id: string }) {
  const isStored = hasBlock(height)
  const load = async () => (isStored ? (await loadSummaries(height, 1))[0] : undefined)
  const { value: block } = useAsync(load, [isStored], { isSettled: (found) => found !== undefined })
  if (block === undefined || block.id === id) return null
  return (
    <Verdict ok={false}>
      Block {height.toLocaleString()} is not the one that this page verified before the node restarted. The
      chain was recreated or restored from a backup, or it has forked.
    </Verdict>
  )
}
