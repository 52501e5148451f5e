// libp2p's type declarations need five DOM types, which a Node program does not load. Declaring just these keeps the
// libraries type-checked (skipLibCheck is off).

interface EventInit {
  bubbles?: boolean
  cancelable?: boolean
  composed?: boolean
}

interface CustomEventInit<T = unknown> extends EventInit {
  detail?: T
}

interface AddEventListenerOptions extends EventListenerOptions {
  once?: boolean
  passive?: boolean
  signal?: AbortSignal
}

interface JsonWebKey {
  alg?: string
  crv?: string
  d?: string
  dp?: string
  dq?: string
  e?: string
  ext?: boolean
  k?: string
  key_ops?: string[]
  kty?: string
  n?: string
  p?: string
  q?: string
  qi?: string
  use?: string
  x?: string
  y?: string
}

interface CryptoKeyPair {
  privateKey: import('node:crypto').webcrypto.CryptoKey
  publicKey: import('node:crypto').webcrypto.CryptoKey
}
