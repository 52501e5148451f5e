// A rollup whose whole state is one number. It trusts no node: `consume` proves that it has every message of its
// namespace, in order and with nothing added. So every replica has the same number after the same block.
//
// npx node examples/counter-rollup.ts --genesis .diseq/node0/genesis.json --node http://127.0.0.1:8080
// npx diseq send --namespace counter --unique "add 5"
//
// Identical messages are deduplicated: without --unique the second "add 5" would add nothing.
import { parseArgs } from 'node:util'
import { connect } from 'diseq'

const { values } = parseArgs({
  options: {
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    namespace: { type: 'string', default: 'counter' },
    /** Exits after this block. */
    until: { type: 'string' },
  },
})

interface State {
  readonly counter: number
  /** Number of valid transactions. */
  readonly applied: number
}

/** Applies a transaction, `add N` or `set N`, to the state; others change nothing. The result depends only on these
 *  two, so everyone who replays the namespace reaches the same state. */
function apply(state: State, transaction: string): State {
  const [, verb, digits] = /^(add|set) (-?\d{1,15})$/.exec(transaction) ?? []
  if (verb === undefined) return state
  const counter = verb === 'add' ? state.counter + Number(digits) : Number(digits)
  return Number.isSafeInteger(counter) ? { counter, applied: state.applied + 1 } : state
}

const diseq = await connect({
  nodes: values.node,
  genesisFile: values.genesis,
  tokenFile: process.env.DISEQ_TOKEN_FILE || undefined,
})
const items = diseq.consume({
  namespace: values.namespace,
  to: values.until === undefined ? undefined : Number(values.until),
})

let state: State = { counter: 0, applied: 0 }
let height = 0
for await (const item of items) {
  height = item.height
  if (item.kind !== 'message') continue
  state = apply(state, item.text)
  console.log(`block ${height}: counter ${state.counter}`)
}
console.log(JSON.stringify({ height, ...state }))
