// Copies a program and the files that @vercel/nft finds for it to a folder, as Vercel and Next's standalone output do.
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { nodeFileTrace } from '@vercel/nft'

const [program, folder] = process.argv.slice(2)
for (const path of (await nodeFileTrace([program])).fileList) cpSync(path, join(folder, path))
