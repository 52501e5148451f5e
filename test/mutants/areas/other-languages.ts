// Mutants of the Python client, and of the description from which other languages generate theirs.
import type { Mutant } from '../index.ts'

const order = '../python/diseq/_order.py'
const consumer = '../python/diseq/_verifier/consumer.py'

export default [
  {
    name: 'python-failover-resends-nothing',
    patch: {
      file: order,
      from: 'if self._holder is None or self._holder[:2] != (node, node.failures):',
      to: 'if self._holder is None:',
    },
    killedBy: 'a node that failed gets everything again when the client returns to it',
  },
  {
    name: 'python-ignores-load-balancer',
    patch: { file: order, from: "holder._replace(id=headers.get('diseq-node'))", to: 'holder' },
    killedBy: 'another node behind a load balancer gets a message only when the earlier ones are final',
  },
  {
    name: 'python-empty-range-gives-no-cursor',
    patch: { file: consumer, from: 'if is_cursor_due else None', to: 'if False else None' },
    killedBy: 'a periodic job gets a cursor on a chain without blocks',
  },
  {
    name: 'description-requires-no-token',
    patch: { file: 'api/description.ts', from: 'security: [{ bearerAuth: [] }, {}],', to: '' },
    killedBy: 'declares an optional bearer token for every route that may need one',
  },
  {
    name: 'description-closes-responses',
    patch: { file: 'api/description.ts', from: 'schemas[name] = open(schema)', to: 'schemas[name] = schema' },
    killedBy: 'allows further fields in the responses of /v1, and in no request',
  },
] satisfies readonly Mutant[]
