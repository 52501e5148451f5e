// Loads, shows and removes the reader's list of senders.
import { useState } from 'preact/hooks'
import { Card, countOf, Page, Table, Verdict } from '../components/common.tsx'
import { genesis } from '../data/feed.ts'
import { loadSenders, removeSenders, senders } from '../data/senders.ts'
import { visibleName } from '../logic/names.ts'

const fileMaxBytes = 1024 * 1024

export function SendersView() {
  const [problem, setProblem] = useState<string | undefined>(undefined)
  const load = async (input: HTMLInputElement): Promise<void> => {
    const [file] = input.files ?? []
    if (file === undefined) return
    setProblem(
      file.size > fileMaxBytes
        ? 'Not loaded: the file is larger than 1 MiB.'
        : await loadSenders(new Uint8Array(await file.arrayBuffer())),
    )
    // Otherwise choosing the same file again, after an edit, fires no event.
    input.value = ''
  }
  const rows = [...(senders.value ?? [])].flatMap(([key, lines]) => lines.map((line) => ({ key, ...line })))
  const actions = genesis.value !== undefined && (
    <>
      <label class="button upload">
        Load a list
        <input type="file" onChange={(event) => void load(event.currentTarget)} />
      </label>
      {rows.length > 0 && (
        <button type="button" onClick={removeSenders}>
          Remove the list
        </button>
      )}
    </>
  )
  return (
    <Page
      title="Senders"
      lead="With a list of senders, the explorer shows names instead of keys, and can filter a namespace by them. The list stays in this browser."
      actions={actions}
    >
      {problem !== undefined && <Verdict ok={false}>{problem}</Verdict>}
      {rows.length === 0 ? (
        <p class="card empty">
          No list is loaded. Use the same file as for <code>--senders</code>: a public key and a name on each
          line.
        </p>
      ) : (
        <Card title={countOf(senders.value?.size ?? 0, 'key')}>
          <Table label="Senders" columns={['Name', 'Public key', 'Valid in']}>
            {rows.map(({ key, name, from, to }) => (
              <tr key={`${key} ${from}`}>
                <td>{visibleName(name)}</td>
                <td>
                  <code class="whole">{key}</code>
                </td>
                <td class="brief">{validityOf(from, to)}</td>
              </tr>
            ))}
          </Table>
        </Card>
      )}
    </Page>
  )
}

function validityOf(from: number, to: number): string {
  if (to === Infinity) return from === 0 ? 'all blocks' : `blocks from ${from.toLocaleString()}`
  return `blocks ${from === 0 ? 'up' : from.toLocaleString()} to ${to.toLocaleString()}`
}
