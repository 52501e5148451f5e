import { signal } from '@preact/signals'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { errorMessage } from '../../util/errors.ts'
import { escapeInvisible } from '../../util/visible-text.ts'
import { nodeNow, tick } from '../data/clock.ts'

/** Empty while loading. */
export interface AsyncState<T> {
  readonly value?: T
  readonly error?: string
}

/** Why values on the screen could not be refreshed. */
export const refreshErrors = signal<readonly { readonly sentence: string }[]>([])

interface AsyncOptions<T> {
  /** Keeps the previous value on screen while new inputs load. */
  readonly keepsPrevious?: boolean
  /** The time between two loads. */
  readonly pollMs?: number | ((value: T | undefined) => number)
  /** Whether this value can never change, which stops the polling. */
  readonly isSettled?: (value: T) => boolean
}

/** The result of `load`, which runs when `inputs` change and then periodically. Polling is the default, and continues
 *  after an error, so that no view keeps an outdated answer for longer than it must. Until then the last value for
 *  these inputs stays, and the error goes to `refreshErrors`. */
export function useAsync<T>(
  load: () => Promise<T>,
  inputs: readonly unknown[],
  { keepsPrevious = false, pollMs = 5_000, isSettled }: AsyncOptions<T> = {},
): AsyncState<T> {
  const [state, setState] = useState<AsyncState<T>>({})
  useEffect(() => {
    let isCurrent = true
    let timer: ReturnType<typeof setTimeout> | undefined
    let hasValue = false
    let reported: { readonly sentence: string } | undefined
    const report = (sentence: string | undefined): void => {
      if (sentence === reported?.sentence) return
      const others = refreshErrors.peek().filter((each) => each !== reported)
      reported = sentence === undefined ? undefined : { sentence }
      refreshErrors.value = reported === undefined ? others : [...others, reported]
    }
    const run = async (): Promise<void> => {
      const next: AsyncState<T> = await load().then(
        (value) => ({ value }),
        (error: unknown) => ({ error: escapeInvisible(errorMessage(error)) }),
      )
      if (!isCurrent) return
      hasValue ||= 'value' in next
      if (hasValue) report(next.error)
      if ('value' in next || !hasValue) setState(next)
      if ('value' in next && isSettled?.(next.value as T)) return
      timer = setTimeout(runIfVisible, typeof pollMs === 'number' ? pollMs : pollMs(next.value))
    }
    const runIfVisible = (): void => {
      if (document.hidden) timer = setTimeout(runIfVisible, 1_000)
      else void run()
    }
    if (!keepsPrevious) setState({})
    void run()
    return () => {
      isCurrent = false
      clearTimeout(timer)
      report(undefined)
    }
  }, inputs)
  return state
}

/** The node's time. The calling component re-renders every second. */
export function useNow(): number {
  void tick.value
  return nodeNow()
}

/** A ref for a form whose fields return to their defaults when `inputs` change. A `key` would drop the keyboard's focus. */
export function useFormReset(inputs: readonly unknown[]) {
  const form = useRef<HTMLFormElement>(null)
  useLayoutEffect(() => form.current?.reset(), inputs)
  return form
}

const freezeMs = 5_000

/** The latest value, frozen while the user points at its element, scrolls it or has the keyboard's focus in it: a moving
 *  link cannot be clicked. Undefined means not loaded yet. Spread `holder` onto the element, which is then marked as paused. */
export function useFrozenWhileInUse<T>(latest: T | undefined) {
  const holder = useRef<HTMLElement | null>(null)
  const shown = useRef<T | undefined>(undefined)
  const pointedAt = useRef(Number.NEGATIVE_INFINITY)
  useNow()
  const { current: element } = holder
  const isInUse =
    performance.now() - pointedAt.current < freezeMs ||
    (element !== null && (element.scrollLeft > 0 || element.querySelector(':focus-visible') !== null))
  if (!isInUse || latest === undefined || shown.current === undefined) shown.current = latest
  const ref = (element: HTMLElement | null): void => {
    holder.current = element
  }
  const onPointerMove = (): void => {
    pointedAt.current = performance.now()
  }
  return { value: shown.current, holder: { ref, onPointerMove, 'data-paused': isInUse || undefined } }
}
