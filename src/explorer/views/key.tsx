// Proves that some data is present in, or absent from, the latest state trie.
import { useMemo } from 'preact/hooks'
import { equalBytes } from '../../util/bytes.ts'
import { BlockLink, Card, Download, Facts, Link, Page, Placeholder, Verdict } from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { MessageData } from '../components/message-data.tsx'
import { loadTrieProof } from '../data/lookup.ts'
import { Scan } from '../data/scan.ts'
import { describeRejection } from '../logic/rejection.ts'

export function KeyView({ id }: { id: string }) {
  const loaded = useAsync(() => loadTrieProof(id), [id], {
    // Data stays in the trie for ever, but absent data may be sent later.
    isSettled: (found) => found?.verdict.ok === true && found.verdict.data !== undefined,
  })
  const { proof, verdict } = loaded.value ?? {}
  return (
    <Page
      title="Trie key"
      lead="The state trie stores the data of each message under a key that is derived from it. The key is not the data’s plain SHA-256 hash; to look up data, search for its text."
      actions={
        verdict?.ok && (
          <Download name="trie-proof.json" value={proof}>
            Download proof
          </Download>
        )
      }
    >
      {verdict === undefined ? (
        <Placeholder loaded={loaded} empty="There are no blocks yet." />
      ) : !verdict.ok ? (
        <Verdict ok={false}>Invalid proof: {describeRejection(verdict)}.</Verdict>
      ) : (
        <>
          <Card>
            <Facts
              rows={[
                ['Key', <code>{verdict.key}</code>],
                ['Result', <strong>{verdict.data === undefined ? 'Absent' : 'Present'}</strong>],
                [
                  'Message',
                  verdict.data && <MessageLink data={verdict.data} height={verdict.block.header.height} />,
                ],
                [
                  'Proof',
                  <>
                    Verified in your browser against the state root in block{' '}
                    <BlockLink height={verdict.block.header.height} />
                  </>,
                ],
              ]}
            />
          </Card>
          {verdict.data !== undefined && <MessageData id={id} data={verdict.data} namespace={undefined} />}
        </>
      )}
    </Page>
  )
}

/** The trie does not say which message has the data, so this reads blocks until it finds one. */
function MessageLink({ data, height }: { data: Uint8Array; height: number }) {
  const scan = useMemo(() => new Scan({ isMessage: (message) => equalBytes(message.data, data) }, height), [])
  const { value, error } = useAsync(async () => ({ found: await scan.advance(), next: scan.next }), [], {
    pollMs: 1_000,
    isSettled: ({ found, next }) => found !== undefined || next === undefined,
  })
  if (value === undefined) return <>{error ?? 'Searching…'}</>
  if (value.found !== undefined) return <Link to={value.found}>Open a message with this data</Link>
  if (value.next === undefined) return <>In a block that this node has pruned</>
  return <>Searching from block {value.next.toLocaleString()} down…</>
}
