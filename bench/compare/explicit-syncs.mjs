// Preloaded into nodes that run under `strace`, which cannot tell a write with O_DSYNC from any other. Turns each such
// write into its equivalent: a write and an fdatasync.
import { constants, promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const { open } = promises

promises.open = async (path, flags, mode) => {
  if (typeof flags !== 'number' || (flags & constants.O_DSYNC) === 0) return open(path, flags, mode)
  const handle = await open(path, flags & ~constants.O_DSYNC, mode)
  const write = handle.write.bind(handle)
  handle.write = async (...call) => {
    const result = await write(...call)
    await handle.datasync()
    return result
  }
  return handle
}
syncBuiltinESMExports()
