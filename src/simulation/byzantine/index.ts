// The registry of Byzantine behaviors, by name.
import type { MakeBehaviour } from '../behaviour.ts'
import { batchWithholder } from './batch-withholder.ts'
import { copiedHome } from './copied-home.ts'
import { doubleCommitments } from './double-commitments.ts'
import { equivocatingVoter } from './equivocating-voter.ts'
import { falseWitness } from './false-witness.ts'
import { garbageSender } from './garbage-sender.ts'
import { idleProdder } from './idle-prodder.ts'
import { lineFiller } from './line-filler.ts'
import { phantomSpammer } from './phantom-spammer.ts'
import { plotter } from './plotter.ts'
import { quorumChooser } from './quorum-chooser.ts'
import { replayer } from './replayer.ts'
import { selectiveSender } from './selective-sender.ts'
import { silentLeader } from './silent-leader.ts'
import { slowDrip } from './slow-drip.ts'
import { falseSync } from './false-sync.ts'
import { falseTime } from './false-time.ts'
import { twin } from './twin.ts'
import { usurper } from './usurper.ts'
import { voteCompleter } from './vote-completer.ts'
import { voteWithholder } from './vote-withholder.ts'

/** The behavior that needs a second node with the same keys. */
export const twinLie = 'twin'
/** An operator error, which also needs a second node. */
export const copiedHomeLie = 'copied-home'
/** The behavior that keeps the network from ever being idle. */
export const busyLie = 'line-filler'
/** Most effective together with a twin, because it exploits two proposals in one view. */
export const completerLie = 'vote-completer'
/** The timing attack on the synchronous model. */
export const plotterLie = 'plotter'
/** The behavior that targets a validator with a gap in its signing record. */
export const falseWitnessLie = 'false-witness'

export const lies: Readonly<Record<string, MakeBehaviour>> = {
  [twinLie]: twin,
  'equivocating-voter': equivocatingVoter,
  'double-commitments': doubleCommitments,
  'silent-leader': silentLeader,
  'selective-sender': selectiveSender,
  'vote-withholder': voteWithholder,
  'batch-withholder': batchWithholder,
  'time-liar': falseTime,
  'phantom-spammer': phantomSpammer,
  'quorum-chooser': quorumChooser,
  replayer,
  'garbage-sender': garbageSender,
  'sync-liar': falseSync,
  'slow-drip': slowDrip,
  'idle-prodder': idleProdder,
  usurper,
  [busyLie]: lineFiller,
  [completerLie]: voteCompleter,
  [copiedHomeLie]: copiedHome,
  [plotterLie]: plotter,
  [falseWitnessLie]: falseWitness,
}

export const lieNames: readonly string[] = Object.keys(lies)
