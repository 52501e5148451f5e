// What the explorer has verified, and the genesis that it trusts. The user can pin the genesis hash.
import { Card, countOf, Download, Facts, LinkButton, Page, Verdict } from '../components/common.tsx'
import {
  failure,
  genesis,
  isConfined,
  isPinBroken,
  pinGenesis,
  pinnedGenesis,
  verifiedCount,
} from '../data/feed.ts'

export function VerificationView() {
  const info = genesis.value
  const failed = failure.value
  const isPinned = pinnedGenesis.value === info?.hash
  const actions = (
    <>
      {failed !== undefined && (
        <Download name="failed-proof.json" value={failed.proof}>
          Download the response
        </Download>
      )}
      <LinkButton to={!isConfined.value && { view: 'compare' }}>Compare with another node</LinkButton>
    </>
  )
  return (
    <Page
      title="Verification"
      lead="The explorer is a light client: it verifies the validators’ signatures in your browser."
      actions={actions}
    >
      {failed !== undefined ? (
        <Verdict ok={false}>
          Block {failed.height} failed verification: {failed.reason}. Live updates have stopped.
        </Verdict>
      ) : (
        verifiedCount.value > 0 && (
          <Verdict ok>{countOf(verifiedCount.value, 'block')} verified, no failures.</Verdict>
        )
      )}
      {isPinBroken.value && (
        <Verdict ok={false}>
          You pinned a different genesis for this address: <code class="whole">{pinnedGenesis.value}</code>
        </Verdict>
      )}
      {info !== undefined && (
        <Card
          title="Root of trust"
          aside={
            <button type="button" onClick={() => pinGenesis(isPinned ? undefined : info.hash)}>
              {isPinned ? 'Unpin' : 'Pin this genesis'}
            </button>
          }
        >
          <Facts
            rows={[
              ['Chain', info.chainId],
              ['Genesis hash', <code>{info.hash}</code>],
            ]}
          />
          <p class="note">
            This genesis came from the node. Compare its hash with the one that the network’s operators
            publish, then pin it to be warned if this address ever serves a different chain.
          </p>
        </Card>
      )}
    </Page>
  )
}
