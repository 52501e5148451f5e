// Runs Z3, compiled to WebAssembly, on a query in SMT-LIB.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'

/** The functions of Z3's C API that are used here. Objects are pointers. */
interface Api {
  global_param_set(name: string, value: string): void
  mk_config(): number
  del_config(config: number): void
  mk_context(config: number): number
  del_context(context: number): void
  get_error_code(context: number): number
  get_error_msg(context: number, code: number): string
  mk_simple_solver(context: number): number
  solver_inc_ref(context: number, solver: number): void
  solver_from_string(context: number, solver: number, query: string): void
  solver_check(context: number, solver: number): Promise<-1 | 0 | 1>
  solver_get_model(context: number, solver: number): number
  model_to_string(context: number, model: number): string
}

export interface Answer {
  readonly verdict: 'sat' | 'unsat' | 'unknown'
  /** If `sat`, the value of each constant that matters, as Z3 prints it. */
  readonly model: ReadonlyMap<string, string>
}

let loaded: Promise<{ readonly Z3: Api }> | undefined

/** Calls must not overlap.
 *  @param stepsMax limits the solver's steps and not its time, so that the verdict does not depend on load. */
export async function solve(query: string, stepsMax: number): Promise<Answer> {
  loaded ??= createRequire(import.meta.url)('z3-solver').init() as NonNullable<typeof loaded>
  const { Z3 } = await loaded
  Z3.global_param_set('rlimit', `${stepsMax}`)
  Z3.global_param_set('smt.random_seed', process.env.SOLVER_SEED ?? '0')
  const config = Z3.mk_config()
  const context = Z3.mk_context(config)
  try {
    const solver = Z3.mk_simple_solver(context)
    Z3.solver_inc_ref(context, solver)
    // Not `eval_smtlib2_string`, which garbles some queries in version 5.2.0.
    Z3.solver_from_string(context, solver, query)
    const error = Z3.get_error_code(context)
    if (error !== 0) assert.fail(Z3.get_error_msg(context, error))
    const answer = await Z3.solver_check(context, solver)
    if (answer !== 1) return { verdict: answer === 0 ? 'unknown' : 'unsat', model: new Map() }
    const lines = Z3.model_to_string(context, Z3.solver_get_model(context, solver)).matchAll(
      /^\|?(.*?)\|? -> (.*)$/gm,
    )
    return { verdict: 'sat', model: new Map([...lines].map(([, name = '', value = '']) => [name, value])) }
  } finally {
    Z3.del_context(context)
    Z3.del_config(config)
  }
}
