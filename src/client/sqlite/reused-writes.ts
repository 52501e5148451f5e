// Rules usually prepare their statements for each message, and compiling a write costs more than running it. Python's
// driver has such a cache of its own.

export type Statement = Record<string | symbol, unknown>

const write = /^\s*(insert|update|delete|replace)\b/i
const schemaChange = /\b(create|alter|drop)\b/i

export class ReusedWrites {
  readonly #compiled = new Map<string, Statement>()

  /** Call before each page, because a rollback or another process may have changed the schema. */
  clear(): void {
    this.#compiled.clear()
  }

  /** Call with each text that the rules compile, so that a write that has become invalid fails as it would elsewhere. */
  notice(text: string): void {
    if (schemaChange.test(text)) this.clear()
  }

  /** Only `run` is shared, which leaves no state. Any other use gives the caller a statement of its own. */
  prepare(text: string, compile: () => Statement): Statement {
    if (!write.test(text)) return compile()
    const reused = this.#compiled.get(text) ?? compile()
    this.#compiled.set(text, reused)
    let own: Statement | undefined
    return new Proxy(reused, {
      get(_, name) {
        if (name !== 'run') own ??= compile()
        const value = (own ?? reused)[name]
        // Native methods refuse a proxy as their receiver.
        return typeof value === 'function' && name !== 'constructor' ? value.bind(own ?? reused) : value
      },
      set(_, name, value) {
        own ??= compile()
        return Reflect.set(own, name, value)
      },
    })
  }
}
