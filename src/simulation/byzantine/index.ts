// The registry of Byzantine behaviors, by name.
import type { MakeBehaviour } from '../behaviour.ts'
import { batchWithholder } from './batch-withholder.ts'
import { colluder } from './colluder.ts'
import { copiedHome } from './copied-home.ts'
import { doubleCommitments } from './double-commitments.ts'
import { equivocatingVoter } from './equivocating-voter.ts'
import { falseReporter } from './false-reporter.ts'
import { falseSync } from './false-sync.ts'
import { falseTime } from './false-time.ts'
import { forger, replyForger } from './forger.ts'
import { garbageSender } from './garbage-sender.ts'
import { idleSpammer } from './idle-spammer.ts'
import { outOfTurnProposer } from './out-of-turn-proposer.ts'
import { phantomSpammer } from './phantom-spammer.ts'
import { queueFlooder } from './queue-flooder.ts'
import { quorumChooser } from './quorum-chooser.ts'
import { relayBehaviours } from './relays.ts'
import { replayer } from './replayer.ts'
import { selectiveSender } from './selective-sender.ts'
import { silentLeader } from './silent-leader.ts'
import { slowDrip } from './slow-drip.ts'
import { stallers } from './staller.ts'
import { twin } from './twin.ts'
import { unjustifiedProposer } from './unjustified-proposer.ts'
import { voteCompleter } from './vote-completer.ts'
import { voteWithholder } from './vote-withholder.ts'

/** The behavior that needs a second node with the same keys. */
export const twinBehaviour = 'twin'
/** An operator error, which also needs a second node. */
export const copiedHomeBehaviour = 'copied-home'
/** The behavior that keeps the network from ever being idle. */
export const queueFlooderBehaviour = 'line-filler'
/** Most effective together with a twin, because it exploits two proposals in one view. */
export const voteCompleterBehaviour = 'vote-completer'
/** The timing attack on the synchronous model. */
export const colluderBehaviour = 'plotter'
/** The behavior that targets a validator that is recovering its signing record. */
export const falseReporterBehaviour = 'false-witness'
/** The behaviors that attack what the specification assumes and rule V1. */
export const forgerBehaviour = 'forger'
export const replyForgerBehaviour = 'reply-forger'
export const unjustifiedProposerBehaviour = 'unjustified-proposer'

export const behaviourFactories: Readonly<Record<string, MakeBehaviour>> = {
  [twinBehaviour]: twin,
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
  'idle-prodder': idleSpammer,
  usurper: outOfTurnProposer,
  [queueFlooderBehaviour]: queueFlooder,
  [voteCompleterBehaviour]: voteCompleter,
  [copiedHomeBehaviour]: copiedHome,
  [colluderBehaviour]: colluder,
  [falseReporterBehaviour]: falseReporter,
  [forgerBehaviour]: forger,
  [replyForgerBehaviour]: replyForger,
  [unjustifiedProposerBehaviour]: unjustifiedProposer,
  ...stallers,
  ...relayBehaviours,
}

export const behaviourNames: readonly string[] = Object.keys(behaviourFactories)
