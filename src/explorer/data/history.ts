// Restores the scroll position and the focus on Back and Forward. The browser cannot, because a view loads its content
// after it is opened.
import { BoundedMap } from '../../util/bounded-map.ts'

interface Viewport {
  readonly top: number
  /** The focused control: the one at this index among those that match the selector. */
  readonly focus: { readonly selector: string; readonly index: number } | undefined
}

/** A view that has not loaded by then must not jump later. */
const restoreForMs = 10_000

/** By the key that each entry of the history has in its state. Browsers keep up to 100 entries. */
const viewports = new BoundedMap<number, Viewport>(100)
let currentKey = 0
let restoring: AbortController | undefined

/** Call once, when the page starts. */
export function startHistory(): void {
  history.scrollRestoration = 'manual'
  currentKey = keyOfEntry()
}

/** Call when the address has changed, while the previous view is still shown. */
export function leaveView(): void {
  // A view that was still being restored keeps its stored position.
  if (restoring?.signal.aborted !== false) viewports.set(currentKey, { top: scrollY, focus: focusNow() })
  restoring?.abort()
  currentKey = keyOfEntry()
}

/** Returns a view that was shown before to where the user left it, as its content arrives. Any input ends that. */
export function restoreView(main: HTMLElement): void {
  const { top = 0, focus } = viewports.get(currentKey) ?? {}
  if (top === 0 && focus === undefined) return
  const controller = new AbortController()
  const { signal } = controller
  restoring = controller
  const stop = () => controller.abort()
  const restore = (): void => {
    scrollTo(0, top)
    if (focus !== undefined) controlsOf(focus.selector)[focus.index]?.focus({ preventScroll: true })
    if (Math.abs(scrollY - top) < 1 && (focus === undefined || focusNow()?.selector === focus.selector))
      stop()
  }
  const observer = new MutationObserver(restore)
  observer.observe(main, { childList: true, subtree: true })
  const timer = setTimeout(stop, restoreForMs)
  for (const name of ['wheel', 'pointerdown', 'keydown']) addEventListener(name, stop, { signal })
  signal.addEventListener('abort', () => {
    observer.disconnect()
    clearTimeout(timer)
  })
  restore()
}

function keyOfEntry(): number {
  // Earlier entries keep their keys across a reload, so a counter would repeat them.
  const key: number = history.state?.key ?? Math.random()
  history.replaceState({ key }, '')
  return key
}

function focusNow(): Viewport['focus'] {
  const element = document.activeElement
  if (!(element instanceof HTMLElement) || !element.matches('main *')) return undefined
  const attribute = ['href', 'name'].find((name) => element.hasAttribute(name))
  const condition = attribute && `[${attribute}="${CSS.escape(element.getAttribute(attribute) ?? '')}"]`
  const selector = `${element.localName}${condition ?? ''}`
  return { selector, index: controlsOf(selector).indexOf(element) }
}

function controlsOf(selector: string): HTMLElement[] {
  return [...document.querySelectorAll<HTMLElement>(`main ${selector}`)]
}
