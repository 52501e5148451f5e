// Preloaded into a node to give it a failing disk. BAD_DISK names a JSON file, which may appear at any time:
//
// { "inode": 7, "offset": 4096 }       Node's reads of that sector fail with EIO
// { "kill": "\\.pages$", "skip": 2 }   the process dies after its third write or fsync to such a file
//
// failing-calls.c makes LevelDB's own reads fail.
const fs = require('node:fs')
const promises = require('node:fs/promises')

const path = process.env.BAD_DISK
const sectorBytes = 4096
const { readSync } = fs
const { open } = promises

function fault() {
  return (fs.existsSync(path) && JSON.parse(fs.readFileSync(path, 'utf8') || '{}')) || {}
}

function touches(descriptor, position, length) {
  const { inode, offset } = fault()
  return position < offset + sectorBytes && position + length > offset && fs.fstatSync(descriptor).ino === inode
}

function failIfBad(descriptor, position, length) {
  if (touches(descriptor, position, length))
    throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', errno: -5, syscall: 'read' })
}

fs.readSync = (descriptor, ...rest) => {
  if (typeof rest[3] === 'number') failIfBad(descriptor, rest[3], rest[2])
  return readSync(descriptor, ...rest)
}

let writes = 0
promises.open = async (name, ...rest) => {
  const handle = await open(name, ...rest)
  const read = handle.read.bind(handle)
  handle.read = async (...call) => {
    failIfBad(handle.fd, call[3], call[2])
    return read(...call)
  }
  for (const method of ['write', 'writev', 'datasync']) {
    const original = handle[method].bind(handle)
    handle[method] = async (...call) => {
      const result = await original(...call)
      const { kill, skip } = fault()
      if (kill !== undefined && new RegExp(kill).test(name) && writes++ === skip) process.kill(process.pid, 'SIGKILL')
      return result
    }
  }
  return handle
}
require('node:module').syncBuiltinESMExports()
