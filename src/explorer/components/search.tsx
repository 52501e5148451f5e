// The search box. `/` and ⌘K focus it.
import { useEffect, useRef, useState } from 'preact/hooks'
import { errorMessage } from '../../util/errors.ts'
import { finalHeight, validators } from '../data/feed.ts'
import { findFirst, type Result, type Unfinished } from '../data/lookup.ts'
import { shownIds, shownMessages, shownNamespaces } from '../data/shown.ts'
import { hrefOf } from '../logic/routes.ts'
import { type SearchContext, suggestionsFor, targetsFor } from '../logic/search.ts'
import { isInput, verbatim } from './common.tsx'
import { areSingleKeyShortcutsOn } from './shortcuts.tsx'

const noSelection = -1
const searching = 'Searching…'

export function Search() {
  const [typed, setTyped] = useState('')
  const [selected, setSelected] = useState(noSelection)
  const [notice, setNotice] = useState<string>()
  const [isOpen, setOpen] = useState(false)
  const field = useRef<HTMLInputElement>(null)
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isPalette = event.key.toLowerCase() === 'k' && (event.metaKey || event.ctrlKey)
      const isSlash = event.key === '/' && areSingleKeyShortcutsOn.value && !isInput(event.target)
      if (!isPalette && !isSlash) return
      event.preventDefault()
      field.current?.focus()
      field.current?.select()
    }
    addEventListener('keydown', focus)
    return () => removeEventListener('keydown', focus)
  }, [])
  /** The search for the text in the box. Editing or leaving the box abandons it. */
  const current = useRef<{ unfinished?: Unfinished } | undefined>(undefined)
  const suggestions = suggestionsFor(typed, currentContext())
  const open = async (find: () => Promise<Result>): Promise<void> => {
    const search: { unfinished?: Unfinished } = {}
    current.current = search
    setNotice(searching)
    setOpen(true)
    const found = await find().catch(errorMessage)
    if (current.current !== search) return
    if (found === undefined) setNotice('No results.')
    else if (typeof found === 'string') setNotice(found)
    else if ('resume' in found) {
      search.unfinished = found
      setSelected(noSelection)
      setNotice(`No results after block ${found.next.toLocaleString()}. Press Enter to search older blocks.`)
    } else {
      location.hash = hrefOf(found)
      setTyped('')
      field.current?.blur()
    }
  }
  const abandon = (staysOpen: boolean): void => {
    current.current = undefined
    setOpen(staysOpen)
    setSelected(noSelection)
    setNotice(undefined)
  }
  const submit = async (): Promise<void> => {
    // The rendered list may lag behind the input.
    const text = field.current?.value ?? ''
    const unfinished = current.current?.unfinished
    const target = suggestions[selected]?.target
    if (unfinished !== undefined && target === undefined) await open(unfinished.resume)
    else if (text.trim() !== '')
      await open(() => findFirst(target ? [target] : targetsFor(text, currentContext())))
  }
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'ArrowDown') setSelected(Math.min(selected + 1, suggestions.length - 1))
    else if (event.key === 'ArrowUp') setSelected(Math.max(selected - 1, noSelection))
    else if (event.key === 'Enter') void submit()
    else if (event.key === 'Escape') abandon(false)
    else return
    event.preventDefault()
  }
  // While older blocks are left, the user may prefer a partial match.
  const offersMatches =
    current.current?.unfinished !== undefined && suggestions.some(({ isPartial }) => isPartial)
  const isShown = isOpen && suggestions.length > 0 && (notice === undefined || offersMatches)
  return (
    <search class="search">
      <input
        ref={field}
        type="text"
        role="combobox"
        aria-label="Search"
        aria-expanded={isShown}
        aria-controls="suggestions"
        aria-autocomplete="list"
        aria-describedby="search-help"
        {...(isShown && selected !== noSelection
          ? { 'aria-activedescendant': `suggestion-${selected}` }
          : {})}
        placeholder="Height, id, namespace or text"
        {...verbatim}
        value={typed}
        onInput={(event) => {
          setTyped(event.currentTarget.value)
          abandon(true)
        }}
        onKeyDown={onKeyDown}
        onFocus={() => setOpen(true)}
        onBlur={() => abandon(false)}
      />
      <div class="popup suggestions" hidden={!isOpen || !(isShown || notice !== undefined)}>
        {notice !== undefined && <p role={notice === searching ? 'status' : 'alert'}>{notice}</p>}
        <div id="suggestions" role="listbox" aria-label="Results" hidden={!isShown}>
          {suggestions.map((suggestion, at) => (
            <div
              key={at}
              id={`suggestion-${at}`}
              role="option"
              tabIndex={-1}
              aria-selected={at === selected}
              onMouseDown={(event) => {
                // Keeps the focus in the input.
                event.preventDefault()
                void open(() => findFirst([suggestion.target]))
              }}
            >
              <span class="group">{suggestion.group}</span> <span class="preview">{suggestion.title}</span>
            </div>
          ))}
        </div>
      </div>
      <p id="search-help" class="popup" hidden={!isOpen || suggestions.length > 0}>
        Search by block height, block or message id, namespace (<code>orders/*</code>), validator name, time (
        <code>14:05</code>, <code>2026-12-18T10:00Z</code>), or a message’s exact text or hex.
      </p>
    </search>
  )
}

function currentContext(): SearchContext {
  return {
    validators: validators.peek()?.validators ?? [],
    namespaces: [...shownNamespaces.keys()],
    messages: Array.from(shownMessages, ([id, shown]) => ({ id, ...shown })).sort(
      (a, b) => b.height - a.height,
    ),
    ids: shownIds,
    finalHeight: finalHeight.peek(),
  }
}
