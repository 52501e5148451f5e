// Preloaded before Yarn's Plug'n'Play, which would replace `open` with one whose handles cannot sync. A node needs that.
const promises = require('node:fs/promises')

const { open } = promises
Object.defineProperty(promises, 'open', { get: () => open, set: () => undefined })
