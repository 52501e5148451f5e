// Explains the relative order of two messages in a block from the receive times in its pool commitments.
import {
  Card,
  Hash,
  Link,
  LinkButton,
  Page,
  Placeholder,
  Table,
  Verdict,
  validatorName,
  validatorNames,
} from '../components/common.tsx'
import { useAsync, useFormReset } from '../components/hooks.ts'
import { ContentPreview, type MessageAt } from '../components/message-content.tsx'
import { loadBlock, loadOrder } from '../data/blocks.ts'
import { batchOfMessage, explainOrder, type OrderedBatch, type VerifiedOrder } from '../logic/order.ts'
import { describeRejection } from '../logic/rejection.ts'
import { hrefOf } from '../logic/routes.ts'

type Order = VerifiedOrder & { readonly ok: true }

export function OrderView({
  height,
  first = 0,
  second,
}: {
  height: number
  first?: number
  second?: number
}) {
  const loaded = useAsync(() => load(height, first, second), [height, first, second], {
    keepsPrevious: true,
    pollMs: 1_000,
    isSettled: ({ order }) => order !== undefined,
  })
  const { order, indexes = [], messages = [] } = loaded.value ?? {}
  return (
    <Page
      title={`Order of block ${height.toLocaleString()}`}
      lead="Each validator signs a pool commitment: the batches it holds and when it received them. The leader picks a quorum of commitments, which alone determine the block’s contents and order."
      actions={<LinkButton to={{ view: 'block', height }}>View block</LinkButton>}
    >
      {order === undefined ? (
        <Placeholder loaded={loaded} empty="This block is not final yet." />
      ) : !order.ok ? (
        <Verdict ok={false}>Could not recompute the order: {describeRejection(order)}.</Verdict>
      ) : (
        <>
          <Verdict ok>
            Recomputed in your browser from the commitments of {validatorNames(order.validators)}. The order
            matches the block.
          </Verdict>
          {messageCountOf(order) < 2 ? (
            <p class="empty">This block has fewer than two messages, so there is nothing to compare.</p>
          ) : (
            <Comparison height={height} order={order} indexes={indexes} messages={messages} />
          )}
        </>
      )}
    </Page>
  )
}

function Comparison({
  height,
  order,
  indexes,
  messages,
}: {
  height: number
  order: Order
  indexes: readonly number[]
  messages: readonly (MessageAt & { readonly index: number })[]
}) {
  const [a = 0, b = 0] = indexes
  const form = useFormReset([a, b])
  const last = messageCountOf(order) - 1
  const batches = [a, b].map((index) => batchOfMessage(order.batches, index))
  const start = Math.min(...batches.flatMap((batch) => [...(batch?.receivedAt.values() ?? [])]))
  const offset = (time: number | undefined) => (time === undefined ? 'not listed' : `+${time - start} ms`)
  const cells = (cell: (batch: OrderedBatch) => preact.ComponentChildren) =>
    batches.map((batch, at) => <td key={at}>{batch === undefined ? '–' : cell(batch)}</td>)
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    const fields = new FormData(event.currentTarget as HTMLFormElement)
    location.hash = hrefOf({
      view: 'order',
      height,
      first: Number(fields.get('first')),
      second: Number(fields.get('second')),
    })
  }
  return (
    <Card>
      <form ref={form} class="inline" onSubmit={submit}>
        <label>
          Index <input name="first" type="number" min={0} max={last} defaultValue={a} />
        </label>
        <label>
          versus <input name="second" type="number" min={0} max={last} defaultValue={b} />
        </label>
        <button type="submit" class="primary">
          Compare
        </button>
      </form>
      <p class="reason" role="status">
        {explainOrder(order.batches, a, b)}
      </p>
      <Table label="Receive times" columns={['Index', String(a), `${b} `]}>
        <tr>
          <th scope="row">Message</th>
          {[a, b].map((index, at) => {
            const message = messages.find((each) => each.index === index)
            return (
              <td key={at} class="half">
                {message !== undefined && (
                  <Link to={{ view: 'message', id: message.id }} class="plain">
                    <ContentPreview message={message} />
                  </Link>
                )}
              </td>
            )
          })}
        </tr>
        {order.validators.map((validator) => (
          <tr key={validator}>
            <th scope="row">{validatorName(validator)}</th>
            {cells(({ receivedAt }) => offset(receivedAt.get(validator)))}
          </tr>
        ))}
        <tr class="sum">
          <th scope="row">Fair time</th>
          {cells(({ fairTime }) => offset(fairTime))}
        </tr>
        <tr>
          <th scope="row">Tie-breaker</th>
          {cells(({ tie }) => (
            <Hash of={tie} />
          ))}
        </tr>
      </Table>
      <p class="note">
        Receive times are relative to the earliest one. A batch’s fair time is when f + 1 voting power had
        received it, where f is the faulty power that the network tolerates.
      </p>
    </Card>
  )
}

function messageCountOf({ batches }: Order): number {
  const last = batches.at(-1)
  return last === undefined ? 0 : last.first + last.messageCount
}

async function load(height: number, first: number, second: number | undefined) {
  const order = await loadOrder(height)
  if (!order?.ok) return { order }
  const indexes = [first, second ?? counterpartOf(order, first)].toSorted((a, b) => a - b)
  const found = await loadBlock(height, indexes)
  return {
    order,
    indexes,
    messages: found?.block.messages.map((each) => ({ ...each, height, time: found.block.time })) ?? [],
  }
}

/** The first message of another batch, or else a neighbour in the same batch. */
function counterpartOf(order: Order, index: number): number {
  const batch = batchOfMessage(order.batches, index)
  const other = order.batches.find((each) => each !== batch && each.messageCount > 0)
  return other?.first ?? (index === 0 ? 1 : index - 1)
}
