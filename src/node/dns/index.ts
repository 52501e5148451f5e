export { NameError, names, type Resolution, withResolution } from './names.ts'
