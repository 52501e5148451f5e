// Mutants of the Python client, and of the description from which other languages generate theirs.
import type { Mutant } from '../index.ts'

const queue = '../python/diseq/_sending/queue.py'
const writer = '../python/diseq/_sending/writer.py'
const link = '../python/diseq/_sending/link.py'
const duplicates = '../python/diseq/_sending/duplicates.py'
const positions = '../python/diseq/_proofs/positions.py'
const consumer = '../python/diseq/_verifier/consumer.py'

export default [
  {
    name: 'python-failover-resends-nothing',
    patch: {
      file: queue,
      from: 'for each in self.entries if each not in link.acknowledged)',
      to: 'for each in self.entries if each.call)',
    },
    killedBy: 'a node that failed gets everything again when the client returns to it',
  },
  {
    name: 'python-ignores-load-balancer',
    patch: { file: writer, from: '(messages), link.identity,', to: '(messages), None,' },
    killedBy: 'a node that replaces another behind a load balancer first gets what is not final',
  },
  {
    name: 'python-resend-hides-its-age',
    patch: { file: writer, from: 'entry.since if entry.copies else self._anchor', to: 'self._anchor' },
    killedBy: 'a request whose response was lost an era ago fails its call',
  },
  {
    name: 'python-writes-through-rollback',
    patch: { file: link, from: 'if is_other:', to: 'if False:' },
    killedBy: 'a client stops writing after a rollback of a block that it has seen',
  },
  {
    name: 'python-resend-is-a-duplicate',
    patch: { file: duplicates, from: 'is_listed and entry.copies == 1', to: 'is_listed' },
    killedBy: "the client's own resend is no duplicate if",
  },
  {
    name: 'python-trusts-position',
    patch: { file: positions, from: "hashes) == header['sequenceRoot']", to: 'hashes) or True' },
    killedBy: 'a false position satisfies neither a wait nor close',
  },
  {
    name: 'python-empty-range-gives-no-cursor',
    patch: { file: consumer, from: 'if is_cursor_due else None', to: 'if False else None' },
    killedBy: 'a periodic job gets a cursor on a chain without blocks',
  },
  {
    name: 'description-requires-no-token',
    patch: { file: 'node/api/description.ts', from: 'security: [{ bearerAuth: [] }, {}],', to: '' },
    killedBy: 'declares an optional bearer token for every route that may need one',
  },
  {
    name: 'description-closes-responses',
    patch: {
      file: 'node/api/description.ts',
      from: 'schemas[name] = open(schema)',
      to: 'schemas[name] = schema',
    },
    killedBy: 'allows further fields in the responses of /v1, and in no request',
  },
] satisfies readonly Mutant[]
