// The list of namespaces, from the node's index.
import {
  BlockLink,
  Card,
  LinkButton,
  NamespaceLink,
  Page,
  Placeholder,
  Table,
  verbatim,
} from '../components/common.tsx'
import { useAsync } from '../components/hooks.ts'
import { listNamespaces } from '../data/namespaces.ts'
import { replaceRoute } from '../data/route.ts'

export function NamespacesView({ after, prefix: typed = '' }: { after?: string; prefix?: string }) {
  // A pattern such as `orders/*` means the same as its prefix.
  const prefix = typed.trim().replace(/\*$/, '')
  const filter = prefix === '' ? {} : { prefix }
  const start = after === undefined ? {} : { after }
  const loaded = useAsync(() => listNamespaces({ limit: '100', ...filter, ...start }), [prefix, after], {
    keepsPrevious: true,
  })
  const { namespaces = [], next = null } = loaded.value ?? {}
  const most = Math.max(...namespaces.map(({ messageCount }) => messageCount))
  const actions = (
    <>
      <input
        type="search"
        aria-label="Filter by prefix"
        placeholder="Filter by prefix"
        maxLength={64}
        {...verbatim}
        value={typed}
        onInput={({ currentTarget: { value } }) =>
          replaceRoute({ view: 'namespaces', ...(value !== '' && { prefix: value }) })
        }
      />
      <LinkButton to={after !== undefined && { view: 'namespaces', ...filter }}>← First</LinkButton>
      <LinkButton to={next !== null && { view: 'namespaces', ...filter, after: next }}>Next →</LinkButton>
    </>
  )
  return (
    <Page
      title="Namespaces"
      lead="Each namespace is an ordered log of its own. Counts cover the blocks that this node stores."
      actions={actions}
    >
      <Card>
        {namespaces.length === 0 ? (
          <Placeholder loaded={loaded} empty="No namespaces found." />
        ) : (
          <Table
            label="Namespaces"
            columns={['Namespace', '>Messages', 'Volume?', '>First block?', '>Latest block']}
          >
            {namespaces.map(({ namespace, messageCount, firstHeight, lastHeight }) => (
              <tr key={namespace}>
                <td>
                  <NamespaceLink namespace={namespace} />
                </td>
                <td class="number">{messageCount.toLocaleString()}</td>
                <td class="extra bars">
                  <span class="volume" style={{ width: `${(100 * messageCount) / most}%` }} />
                </td>
                <td class="extra number">
                  <BlockLink height={firstHeight} />
                </td>
                <td class="number">
                  <BlockLink height={lastHeight} />
                </td>
              </tr>
            ))}
          </Table>
        )}
      </Card>
    </Page>
  )
}
