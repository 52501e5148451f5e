// Keys of the page, and the list of them. Who dictates to a computer may set off a key with a word, so those of a single
// character can be switched off.
import { signal } from '@preact/signals'
import { useLayoutEffect } from 'preact/hooks'
import { choiceOf, choose } from '../choices.ts'
import type { Place } from '../logic/places.ts'
import { hasBlock, live } from '../node/feed.ts'
import { isField } from './common.tsx'

const choice = 'single keys'
/** Whether `/` and `?` do something. */
export const areSingleKeysOn = signal(choiceOf(choice) !== 'off')

const keys = [
  ['/', 'Search'],
  ['⌘K or Ctrl K', 'Search, and go to any view'],
  ['←  →', 'The block before, the block after'],
  ['?', 'This list'],
  ['Esc', 'Close'],
] as const

/** Arrow keys move between blocks; `?` shows the keys. */
export function useKeys(place: Place): void {
  // Before the view is drawn: a key that is pressed at once must not act on the view before.
  useLayoutEffect(() => {
    const press = (event: KeyboardEvent): void => {
      const { key, target } = event
      if (isField(target) || event.metaKey || event.ctrlKey || event.altKey || dialog()?.open) return
      if (key === '?' && areSingleKeysOn.value) showKeys()
      if (!key.startsWith('Arrow') || scrollsSideways(target)) return
      const step = key === 'ArrowLeft' ? -1 : key === 'ArrowRight' ? 1 : 0
      if (place.view === 'live' && step < 0) location.hash = `#/block/${live.value?.finalHeight ?? 0}`
      else if (place.view === 'block' && step !== 0 && hasBlock(place.height + step))
        location.hash = `#/block/${place.height + step}`
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [place])
}

/** Whether arrow keys move what is in focus. */
function scrollsSideways(target: EventTarget | null): boolean {
  const wide = target instanceof Element ? target.closest('.scroll') : null
  return wide !== null && wide.scrollWidth > wide.clientWidth
}

function dialog(): HTMLDialogElement | null {
  return document.querySelector('dialog')
}

export function showKeys(): void {
  dialog()?.showModal()
}

export function Keys() {
  return (
    <dialog aria-labelledby="keys">
      <h2 id="keys">Keys</h2>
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
          checked={areSingleKeysOn.value}
          onChange={({ currentTarget: { checked } }) => {
            areSingleKeysOn.value = checked
            choose(choice, checked ? undefined : 'off')
          }}
        />{' '}
        Use the keys <kbd>/</kbd> and <kbd>?</kbd>
      </label>
      <form method="dialog">
        <button type="submit">Close</button>
      </form>
    </dialog>
  )
}
