// Portable counterpart of native/hex.ts.
export { bytesToHex as toHex, hexToBytes as fromHex } from '../../../util/hex.ts'
