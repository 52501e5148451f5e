// The load generator behind `diseq bench` and `npm run bench:compare`: sends messages, reads them back from the chain,
// and computes the results.
export { DiseqTarget } from './diseq-target.ts'
export { fillChain } from './fill.ts'
export { HttpPool } from './http-connection.ts'
export { plotOf } from './plot.ts'
export { machineTime, stealShareOf } from './processes.ts'
export { tableOf } from './report.ts'
export { runStage, type StageFigures, type StageOptions } from './stage.ts'
export type { FinalMessages, Form, MeasuredProcess, SubmitResult, Target } from './target.ts'
export { givenWorkload, headBytes, randomWorkload, type Workload } from './workload.ts'
