// What a reader does while a node holds its request.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { callContextOf, forNode } from '../../../../src/client/transport/options.ts'
import { Contact } from '../../../../src/client/consumer/contact.ts'
import { withHoldSlot } from '../../../../src/client/consumer/hold-slots.ts'
import { waitFor } from '../../../support/wait.ts'

test('in a browser, only four consumers hold requests at a node without TLS', async (t) => {
  const holders = async (node: string) => {
    const [end, seen] = [Promise.withResolvers<void>(), [] as boolean[]]
    const read = (mayHold: boolean) => {
      seen.push(mayHold)
      return end.promise
    }
    const reads = Array.from({ length: 6 }, () => assert.rejects(withHoldSlot(node, read), /down/))
    await waitFor('all are reading', () => seen.length === 6)
    end.reject(new Error('down'))
    await Promise.all(reads)
    return seen.filter(Boolean).length
  }
  assert.equal(await holders('http://a'), 6)
  globalThis.document = { hidden: false }
  t.after(() => Reflect.deleteProperty(globalThis, 'document'))
  assert.deepEqual(
    [await holders('http://a'), await holders('http://a'), await holders('https://a')],
    [4, 4, 6],
  )
})

test('a frozen node stops counting as a contact 5 s after its response is due', async (t) => {
  const fetch = async () => Response.json({ finalHeight: 0, isReady: true })
  const context = forNode(callContextOf({ nodes: ['http://a'], fetch }), 'http://a')
  const reports: boolean[] = []
  const contact = new Contact(
    () => 0,
    (hasNode) => reports.push(hasNode),
  )
  await contact.watch(context, Promise.resolve(undefined), 0)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  void contact.watch(context, Promise.withResolvers().promise, 2_000)
  t.mock.timers.tick(6_999)
  assert.deepEqual(reports, [false, true])
  t.mock.timers.tick(1)
  assert.deepEqual(reports, [false, true, false])
})
