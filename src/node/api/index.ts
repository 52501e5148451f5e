// The HTTP API: the original DISEQ's routes, `/v1` and health checks. The node implements its ports.
export type {
  AccessView,
  EntryView,
  OpenRequestView,
  OwnerView,
  RightsView,
  SightingView,
} from './access-view.ts'
export { ReadBudget, type ReadFigures, readMemoryBytes } from './budget/read-budget.ts'
export { WriteBudget, type WriteFigures } from './budget/write-budget.ts'
export { isLoopback } from './client-address.ts'
export * from './options.ts'
export { type PageFile, readPage } from './page.ts'
export * from './ports.ts'
export { type ApiServer, createServer } from './server.ts'
export { serveStartup } from './startup-server.ts'
export { requireOwnBlocks } from './withholding.ts'
