// Runs a bundle as a classic script that sees only web APIs: it can import nothing, and has no `process` or `Buffer`.
import { readFileSync } from 'node:fs'
import { runInThisContext } from 'node:vm'

const script = readFileSync(process.argv[2], 'utf8')
// Vite's preamble asks whether it must preload modules itself.
const document = { createElement: () => ({ relList: { supports: () => true } }) }
runInThisContext(`(document, process, Buffer, global) => {${script}\n}`)(document)
