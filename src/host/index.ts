export { cgroupMemoryBytes, tasksMax } from './process-limits.ts'
