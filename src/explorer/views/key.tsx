// Proves that some data is present in, or absent from, the latest state trie.
import { BlockLink, Card, Download, Facts, Page, Placeholder, Verdict } from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { MessageData } from '../components/message-data.tsx'
import { loadTrieProof } from '../data/lookup.ts'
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
                  'Proof',
                  <>
                    Verified in your browser against the state root in block{' '}
                    <BlockLink height={verdict.block.header.height} />
                  </>,
                ],
              ]}
            />
          </Card>
          {verdict.data !== undefined && <MessageData data={verdict.data} namespace={undefined} />}
        </>
      )}
    </Page>
  )
}
