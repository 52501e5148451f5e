// Compares this node's chain with another node's. Two different final blocks at one height prove a fork: more voting
// power was Byzantine than the network tolerates.
import type { NodeStatus } from '../../client/index.ts'
import { linksUpTo, withLinks } from '../../proofs/attach-sets.ts'
import type { FinalHeaderJson, HeaderChainJson } from '../../proofs/index.ts'
import { hrefOf } from '../logic/routes.ts'
import { getJson, getReport, ownNode } from '../data/api.ts'
import { verify } from '../data/verifier.ts'
import { Card, Download, Facts, Hash, Page, Placeholder, Verdict } from '../components/common.tsx'
import { useAsync, useFormReset } from '../components/hooks.ts'

export function CompareView({ other }: { other: string | undefined }) {
  const form = useFormReset([other])
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    const address = String(new FormData(event.currentTarget as HTMLFormElement).get('address'))
      .trim()
      .replace(/\/+$/, '')
    location.hash = hrefOf({
      view: 'compare',
      with: /^https?:\/\//.test(address) ? address : `http://${address}`,
    })
  }
  return (
    <Page
      title="Compare nodes"
      lead="A single node can lag behind or withhold blocks. Cross-check it against a second one, ideally run by someone else."
    >
      <Card>
        <form ref={form} class="inline" onSubmit={submit}>
          <label>
            Address <input name="address" required placeholder="http://127.0.0.1:8081" defaultValue={other} />
          </label>
          <button type="submit" class="primary">
            Compare
          </button>
        </form>
      </Card>
      {other !== undefined && <Comparison key={other} other={other} />}
    </Page>
  )
}

function Comparison({ other }: { other: string }) {
  const loaded = useAsync(() => compare(other), [other], { isSettled: ({ fork }) => fork !== undefined })
  const { value } = loaded
  if (value === undefined) return <Placeholder loaded={loaded} />
  return (
    <>
      <Verdict ok={value.isSame}>
        {value.sentence}{' '}
        {value.fork !== undefined && (
          <Download name="fork.json" value={value.fork}>
            Download proof
          </Download>
        )}
      </Verdict>
      {value.rows !== undefined && (
        <Card>
          <Facts rows={value.rows} />
        </Card>
      )}
    </>
  )
}

async function compare(other: string) {
  const [own, theirs] = await Promise.all([
    getReport<NodeStatus>('/v1/status'),
    getReport<NodeStatus>('/v1/status', other),
  ])
  if (own === undefined || theirs === undefined) throw new Error(`${other} is not a DISEQ node.`)
  if (own.genesisHash !== theirs.genesisHash)
    return { isSame: false, sentence: 'That node belongs to a different network: the genesis hashes differ.' }
  const height = Math.min(own.finalHeight, theirs.finalHeight)
  if (height === 0)
    return { isSame: true, sentence: 'Both nodes have the same genesis; at least one has no blocks yet.' }
  const range = `/v1/headers?from=${height}&limit=1`
  const [ownProof, theirProof] = await Promise.all([
    getJson<HeaderChainJson>(range),
    getJson<HeaderChainJson>(range, other),
  ])
  const [ownCheck, theirCheck] = await Promise.all(
    [ownProof, theirProof].map((proof) => verify({ kind: 'headers', proof, from: height })),
  )
  if (ownCheck?.ok !== true || theirCheck?.ok !== true) {
    const faulty = ownCheck?.ok === true ? other : ownNode
    return { isSame: false, sentence: `${faulty} returned block ${height} without a valid finality proof.` }
  }
  const [ownId = '', theirId = ''] = [ownCheck.headers[0]?.id, theirCheck.headers[0]?.id]
  const rows = [
    ['Final height', `${own.finalHeight} here, ${theirs.finalHeight} there`],
    [`Block ${height} here`, <Hash of={ownId} />],
    [`Block ${height} there`, <Hash of={theirId} />],
    ['Version', `${own.version} here, ${theirs.version} there`],
  ] as const
  if (ownId === theirId)
    return {
      isSame: true,
      sentence: `Both nodes have the same chain up to block ${height}.`,
      rows,
    }
  const links = await linksUpTo(height, (after) => getJson(`/v1/validators/sets?after=${after}`))
  const fork = withLinks({ type: 'diseq/1/fork', first: lastOf(ownProof), second: lastOf(theirProof) }, links)
  return {
    isSame: false,
    sentence: `Fork: two different blocks are final at height ${height}. Keep the proof.`,
    rows,
    fork,
  }
}

function lastOf(proof: HeaderChainJson | undefined): FinalHeaderJson {
  return { header: proof?.headers.at(-1) ?? '', finalization: proof?.finalization ?? '' }
}
