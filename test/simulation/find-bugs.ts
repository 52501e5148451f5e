// Searches for the planted bugs, seed after seed from 1 on, and prints how each was found, for docs/reliability.md:
// `node test/simulation/find-bugs.ts [name…]`. A seed counts only if the node without the bug passes it.
import * as sound from '../../src/simulation/index.ts'
import { stageOf, withBug } from './plant.ts'
import { plantedBugs } from './planted-bugs.ts'
import { findTimedBug, timedBugs } from './timed-bugs.ts'

const seedsMax = Number(process.env.SEEDS_MAX ?? 400)
const budgetMs = Number(process.env.BUDGET_MS ?? 60_000)
const names = process.argv.slice(2)
const timedNames = timedBugs.map((bug) => bug.name)

for (const name of names.length > 0 ? names : [...plantedBugs.map((bug) => bug.name), ...timedNames])
  console.log(await (timedNames.includes(name) ? searchTimed(name) : search(name)))

/** Bugs of the synchronous model, in schedules of the voting cores alone. */
async function searchTimed(name: string): Promise<string> {
  const found = await findTimedBug(name, { seedsMax: Number.POSITIVE_INFINITY, budgetMs })
  return `| ${name} | schedules | ${found?.seed ?? `not in ${budgetMs} ms`} | ${found?.broken ?? ''} |`
}

async function search(name: string): Promise<string> {
  const [stage, planted] = [stageOf(name), await withBug(name)]
  const startedMs = performance.now()
  let seed = 1
  for (; seed <= seedsMax && performance.now() - startedMs < budgetMs; seed++) {
    const found = await stage(planted, seed)
    if (found === undefined) continue
    const without = await stage(sound, seed)
    if (without === undefined) return `| ${name} | seeds | ${seed} | ${found.slice(0, 130)} |`
    console.error(`${name}: seed ${seed} fails without the bug too: ${without}`)
  }
  return `| ${name} | seeds | not in ${seed - 1} | |`
}
