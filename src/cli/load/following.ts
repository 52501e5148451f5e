// Reads final messages back from a target and counts those of a workload.
import type { Tally } from './tally.ts'
import type { Target } from './target.ts'
import type { Workload } from './workload.ts'

export class Following {
  /** Final blocks and bytes so far. Only bytes of the workload's own messages count. */
  readonly seen = { blocks: 0, bytes: 0 }
  #failure: Error | undefined
  #end: () => void = () => undefined

  /** Records in the tally each workload message that becomes final from now on. Messages generated earlier are ignored;
   *  the next one is number 0 in the tally. */
  static async begin(target: Target, workload: Workload, tally: Tally): Promise<Following> {
    const following = new Following()
    const firstNumber = numbersFrom(workload)
    following.#end = await target.follow(
      ({ heads, dataBytes }) => {
        const atMs = performance.now()
        let own = 0
        for (const head of heads) {
          const number = workload.numberOf(head)
          if (number === undefined || number < firstNumber) continue
          own += 1
          tally.final(number - firstNumber, atMs)
        }
        following.seen.blocks += 1
        following.seen.bytes += heads.length === 0 ? 0 : (dataBytes * own) / heads.length
      },
      (error) => {
        following.#failure = error
      },
    )
    return following
  }

  /** The error that ended the target's stream; undefined while it is open. */
  get failure(): Error | undefined {
    return this.#failure
  }

  end(): void {
    this.#end()
  }
}

function numbersFrom(workload: Workload): number {
  // The next message number. Finding it consumes one number and has no other effect.
  return (workload.numberOf(workload.next()) ?? -1) + 1
}
