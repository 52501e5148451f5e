// Keyboard shortcuts and their help dialog. Single-character shortcuts can be disabled, because speech input can
// trigger them by accident (WCAG 2.1.4).
import { signal } from '@preact/signals'
import { useLayoutEffect } from 'preact/hooks'
import { readPreference, writePreference } from '../preferences.ts'
import type { Route } from '../logic/routes.ts'
import { finalHeight, hasBlock } from '../data/feed.ts'
import { isInput } from './common.tsx'

const preference = 'single keys'
/** Whether `/` and `?` are enabled. */
export const areSingleKeyShortcutsOn = signal(readPreference(preference) !== 'off')

const keys = [
  ['/', 'Search'],
  ['⌘K or Ctrl K', 'Search or jump to a view'],
  ['←  →', 'Previous or next block'],
  ['?', 'Show shortcuts'],
  ['Esc', 'Close'],
] as const

/** Arrow keys navigate between blocks; `?` opens the dialog. */
export function useShortcuts(route: Route): void {
  // A layout effect, so that a key pressed right after navigation does not act on the previous view.
  useLayoutEffect(() => {
    const press = (event: KeyboardEvent): void => {
      const { key, target } = event
      if (isInput(target) || event.metaKey || event.ctrlKey || event.altKey || dialog()?.open) return
      if (key === '?' && areSingleKeyShortcutsOn.value) showShortcuts()
      if (!key.startsWith('Arrow') || scrollsSideways(target)) return
      const step = key === 'ArrowLeft' ? -1 : key === 'ArrowRight' ? 1 : 0
      if (route.view === 'overview' && step < 0) location.hash = `#/block/${finalHeight.value}`
      else if (route.view === 'block' && step !== 0 && hasBlock(route.height + step))
        location.hash = `#/block/${route.height + step}`
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [route])
}

/** Whether the arrow keys scroll the focused element. */
function scrollsSideways(target: EventTarget | null): boolean {
  const wide = target instanceof Element ? target.closest('.scroll') : null
  return wide !== null && wide.scrollWidth > wide.clientWidth
}

function dialog(): HTMLDialogElement | null {
  return document.querySelector('dialog')
}

export function showShortcuts(): void {
  dialog()?.showModal()
}

export function ShortcutsDialog() {
  return (
    <dialog aria-labelledby="keys">
      <h2 id="keys">Keyboard shortcuts</h2>
      <dl class="facts">
        {keys.map(([key, use]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{use}</dd>
          </div>
        ))}
      </dl>
      <label>
        <input
          type="checkbox"
          checked={areSingleKeyShortcutsOn.value}
          onChange={({ currentTarget: { checked } }) => {
            areSingleKeyShortcutsOn.value = checked
            writePreference(preference, checked ? undefined : 'off')
          }}
        />{' '}
        Enable <kbd>/</kbd> and <kbd>?</kbd>
      </label>
      <form method="dialog">
        <button type="submit">Close</button>
      </form>
    </dialog>
  )
}
