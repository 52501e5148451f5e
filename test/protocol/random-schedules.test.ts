// Protocol §6.1, §6.2 and §6.6 beyond the reach of an exhaustive search: four to seven validators of unequal power,
// Byzantine validators up to l, crashes and restarts between saving, signing and sending, loss, duplication, long heights.
// To repeat one schedule: SCHEDULE=17 node --test test/protocol/random-schedules.test.ts
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  finalizesAfterNullify,
  forgetsWhatItSigned,
  movesOnWithoutCertificate,
  notarizesTwice,
} from '../support/voting/mutants.ts'
import { testSchedules } from '../support/voting/schedule-tests.ts'
import { runSchedule } from '../support/voting/schedules.ts'
import type { CoreStep } from '../support/voting/voting-node.ts'

testSchedules(300)

describe('random schedules find', () => {
  const mutants: Record<string, { step: CoreStep; error: RegExp }> = {
    'finalize after nullify': { step: finalizesAfterNullify, error: /rule V2-not-after-nullify/ },
    'a second notarize in a view': { step: notarizesTwice, error: /rule V1-once/ },
    'a view that is left without a certificate': { step: movesOnWithoutCertificate, error: /./ },
    'a restart that forgets what was signed': {
      step: forgetsWhatItSigned,
      error: /rule V1-once|rule V\d-not-after/,
    },
  }
  for (const [fault, { step, error }] of Object.entries(mutants)) {
    test(fault, (context) => {
      const seed = Array.from({ length: 10_000 }, (_, at) => at).find((at) => {
        try {
          runSchedule(at, { step })
          return false
        } catch (found) {
          return error.test((found as Error).message)
        }
      })
      assert.ok(seed !== undefined)
      context.diagnostic(`found in schedule ${seed}`)
    })
  }
})
