// An operator error, not an attack: two copies of a validator's home run at once. Both follow the protocol, so a node
// that sees a signature by its key that it did not make must stop signing.
import type { MakeBehaviour } from '../behaviour.ts'

export const copiedHome: MakeBehaviour = () => ({ detectsDoppelganger: true })
