// `connect`: one object that sends, signs, waits, consumes and proves. It adds no rules to those of `client` and `light`.
export type { Delivery } from '../consumer/delivery.ts'
export { connect } from './connect.ts'
export type { CallLimits, Connection, ConsumerOptions, SubmitOptions } from './connection.ts'
export { type Json, readJson } from './json.ts'
export type {
  ConsumedItem,
  Entry,
  MessageInput,
  MessagePosition,
  Sent,
  SignedMessage,
} from './messages.ts'
export type { ConnectOptions } from './settings.ts'
export { messageFromText, messageToText } from './text.ts'
