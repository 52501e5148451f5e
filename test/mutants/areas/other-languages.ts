// Mutants of the Python client, and of the description from which other languages generate theirs.
import type { Mutant } from '../index.ts'

const order = '../python/diseq/_order.py'
const destination = '../python/diseq/_destination.py'
const consumer = '../python/diseq/_verifier/consumer.py'

export default [
  {
    name: 'python-failover-resends-nothing',
    patch: {
      file: order,
      from: 'if self._holder is None or (self._holder.node, self._holder.failures) != (node, node.failures):',
      to: 'if self._holder is None:',
    },
    killedBy: 'a node that failed gets everything again when the client returns to it',
  },
  {
    name: 'python-ignores-load-balancer',
    patch: { file: destination, from: 'messages)), self.identity,', to: 'messages)), None,' },
    killedBy: 'a node that replaces another behind a load balancer first gets what is not final',
  },
  {
    name: 'python-resend-hides-its-age',
    patch: { file: destination, from: "query['since'] = str(min(since, self.height))", to: 'pass' },
    killedBy: 'a request whose response was lost an era ago fails its call',
  },
  {
    name: 'python-trusts-lagging-node',
    patch: { file: destination, from: 'self._require_current(status)', to: 'pass' },
    killedBy: 'a failover skips an earlier node that',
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
