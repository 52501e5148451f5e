// Node has renamed `DatabaseSync` to `Database`, but @types/node 26.6 has only the old name. Delete this file once it has both.
declare module 'node:sqlite' {
  export { DatabaseSync as Database }
}
