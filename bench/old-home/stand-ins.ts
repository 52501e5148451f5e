// Gives a closed database the files of an older one. The stand-ins are hard links to one real table, which the manifest
// lists in the last level, above all real keys. So LevelDB and the node handle them like any table, but no read or
// compaction needs their content.
import { randomBytes } from 'node:crypto'
import { appendFileSync, linkSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Level } from 'level'
import { checksumOf } from '../../src/state/storage/leveldb/crc32c.ts'
import { compactRange, type Database } from '../../src/state/storage/leveldb/database.ts'
import { pathOf } from '../../src/state/storage/leveldb/inspection.ts'

const firstNumber = 10_000_000
/** Below the limit of ext4, even with a backup's and a restore's links. */
const linksMax = 20_000
/** See leveldb/db/version_edit.cc and leveldb/doc/log_format.md. */
const tags = { nextFileNumber: 3, newTable: 7 }
const [lastLevel, blockBytes, headerBytes] = [6, 32 * 1024, 7]

export async function addStandIns(database: string, count: number, tableBytes: number): Promise<void> {
  const table = await aTable(`${database}.stand-in`, tableBytes)
  const entries = [Buffer.of(tags.nextFileNumber, ...varint(firstNumber + count))]
  const pathAt = (at: number) => pathOf(database, firstNumber + at, 'ldb')
  for (let at = 0; at < count; at += 1) {
    if (at % linksMax === 0) writeFileSync(pathAt(at), table)
    else linkSync(pathAt(at - (at % linksMax)), pathAt(at))
    const key = [...keyOf(at), 1, 0, 0, 0, 0, 0, 0, 0]
    const numbers = [tags.newTable, lastLevel, firstNumber + at, table.length].flatMap(varint)
    entries.push(Buffer.from([...numbers, key.length, ...key, key.length, ...key]))
  }
  const manifest = readFileSync(join(database, 'CURRENT'), 'utf8').trim()
  appendRecord(join(database, manifest), Buffer.concat(entries))
}

async function aTable(directory: string, sizeBytes: number): Promise<Buffer> {
  const level: Database = new Level(directory, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    writeBufferSize: 2 * sizeBytes,
  })
  await level.batch(
    Array.from({ length: sizeBytes / 1_024 }, (_, at) => ({
      type: 'put',
      key: keyOf(at),
      value: randomBytes(1_000),
    })),
  )
  await compactRange(level, { gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  await level.close()
  const table = readFileSync(
    join(directory, readdirSync(directory).find((name) => name.endsWith('.ldb')) ?? ''),
  )
  rmSync(directory, { recursive: true })
  return table
}

function keyOf(at: number): Buffer {
  const key = Buffer.alloc(16, 0xff)
  key.writeUInt32BE(at, 12)
  return key
}

function varint(value: number): number[] {
  return value < 0x80 ? [value] : [0x80 | (value & 0x7f), ...varint(value >>> 7)]
}

function appendRecord(path: string, record: Buffer): void {
  for (let at = 0; at < record.length;) {
    const room = blockBytes - (statSync(path).size % blockBytes)
    if (room < headerBytes) {
      appendFileSync(path, Buffer.alloc(room))
      continue
    }
    const part = record.subarray(at, at + room - headerBytes)
    const [last, unfinished] = at === 0 ? [1, 2] : [4, 3]
    at += part.length
    const fragment = Buffer.concat([
      Buffer.alloc(headerBytes, at === record.length ? last : unfinished),
      part,
    ])
    fragment.writeUInt32LE(checksumOf(fragment.subarray(headerBytes - 1)))
    fragment.writeUInt16LE(part.length, 4)
    appendFileSync(path, fragment)
  }
}
