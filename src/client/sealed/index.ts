// `diseq/sealed`: messages that stay encrypted until a deadline, and auctions made of them (docs/guides/sealed-messages.md).
export type { Announcement } from './announcement.ts'
export type { Bid, Round, SkippedMessage } from './auctions.ts'
export { BidError, type BidOptions, placeBid } from './bidding.ts'
export { PendingError } from './pending.ts'
export {
  type AuctionOptions,
  findAnnouncement,
  followRounds,
  openAuction,
  type RoundsOptions,
  type SealedReaderOptions,
  verifyAuction,
} from './reader.ts'
export type { X25519 } from './scheme.ts'
export { type Placement, placementOf, seal } from './seal.ts'
