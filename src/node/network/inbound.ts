// Exports the components that validate and rate-limit inbound traffic, and the rule for which frames validators
// send each other. They need neither libp2p nor a real clock, so the simulator runs them too.
export { Counters } from './counters.ts'
export { Admission } from './frames/admission.ts'
export { channelOf } from './frames/topics.ts'
export { OnlineValidators } from './gossip/online-validators.ts'
export { isUrgent } from './gossip/outgoing.ts'
export { PeerScores, type PeerScoresOptions } from './peers/peer-scores.ts'
export { defaultSettings, type NetworkHandler } from './ports.ts'
export type { ReferenceLinks } from './references/ports.ts'
export { encodeRecord } from './references/records.ts'
export { References } from './references/references.ts'
export { RequestSlots } from './requests/slots.ts'
export { progressMinBytesPerMs } from './transport/streams.ts'
