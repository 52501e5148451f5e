import { signal } from '@preact/signals'
import { useEffect, useRef, useState } from 'preact/hooks'
import { errorMessage } from '../../util/errors.ts'
import { nodeNow } from '../data/clock.ts'

/** Empty while loading. */
export interface AsyncState<T> {
  readonly value?: T
  readonly error?: string
}

interface AsyncOptions<T> {
  /** Keeps the previous value on screen while new inputs load. */
  readonly keepsPrevious?: boolean
  /** The delay until the next poll; undefined stops polling. */
  readonly pollMs?: (value: T | undefined) => number | undefined
}

/** The result of `load`, which runs again whenever `inputs` change. */
export function useAsync<T>(
  load: () => Promise<T>,
  inputs: readonly unknown[],
  { keepsPrevious = false, pollMs }: AsyncOptions<T> = {},
): AsyncState<T> {
  const [state, setState] = useState<AsyncState<T>>({})
  useEffect(() => {
    let isCurrent = true
    let timer: ReturnType<typeof setTimeout> | undefined
    const run = async (): Promise<void> => {
      const next: AsyncState<T> = await load().then(
        (value) => ({ value }),
        (error: unknown) => ({ error: errorMessage(error) }),
      )
      if (!isCurrent) return
      setState(next)
      const delayMs = pollMs?.(next.value)
      if (delayMs !== undefined) timer = setTimeout(() => void run(), delayMs)
    }
    if (!keepsPrevious) setState({})
    void run()
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, inputs)
  return state
}

/** One timer for all components, so that ages change together. */
const tick = signal(0)
setInterval(() => tick.value++, 1_000)

/** The node's time. The calling component re-renders every second. */
export function useNow(): number {
  void tick.value
  return nodeNow()
}

const freezeMs = 5_000

/** The latest value, frozen while the user points at, focuses or scrolls its element: a moving link cannot be clicked.
 *  Undefined means not loaded yet. Spread `holder` onto the element. */
export function useFrozenWhileInUse<T>(latest: T | undefined) {
  const holder = useRef<HTMLElement | null>(null)
  const shown = useRef<T | undefined>(undefined)
  const pointedAt = useRef(Number.NEGATIVE_INFINITY)
  useNow()
  const { current: element } = holder
  const isInUse =
    performance.now() - pointedAt.current < freezeMs ||
    (element !== null && (element.scrollLeft > 0 || element.contains(document.activeElement)))
  if (!isInUse || shown.current === undefined) shown.current = latest
  const ref = (element: HTMLElement | null): void => {
    holder.current = element
  }
  const onPointerMove = (): void => {
    pointedAt.current = performance.now()
  }
  return { value: shown.current, holder: { ref, onPointerMove } }
}
