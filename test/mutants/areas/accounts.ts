// Accounts and credentials: each mutant leaks a secret, or gives an account more than it was granted.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'password-kept-in-url',
    patch: {
      file: 'client/credentials.ts',
      from: "text.replace(/^([^/]*\\/+)[^/\\\\?#]*@/, '$1')",
      to: 'text',
    },
    killedBy: 'no error of the library shows a secret',
  },
  {
    name: 'no-failover-when-denied',
    patch: { file: 'client/errors.ts', from: 'isPruned(error) || isDenied(error)', to: 'isPruned(error)' },
    killedBy: 'a client gives up once every node denies access',
  },
] satisfies readonly Mutant[]
