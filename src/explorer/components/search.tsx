// The search box. `/` and ⌘K focus it.
import { useEffect, useRef, useState } from 'preact/hooks'
import { finalHeight, namespaces, validators } from '../data/feed.ts'
import { resolveLookup } from '../data/lookup.ts'
import { previewOf } from '../logic/message-text.ts'
import { hrefOf } from '../logic/routes.ts'
import { type Suggestion, suggestionsFor } from '../logic/search.ts'
import { isInput } from './common.tsx'
import { latestMessages } from './latest-messages.tsx'
import { areSingleKeyShortcutsOn } from './shortcuts.tsx'

export function Search() {
  const [typed, setTyped] = useState('')
  const [selected, setSelected] = useState(0)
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
  const suggestions = currentSuggestions(typed)
  const open = async (suggestion: Suggestion | undefined): Promise<void> => {
    if (suggestion === undefined) return
    setNotice(undefined)
    const { target } = suggestion
    const route =
      'view' in target ? target : await resolveLookup(target).catch((error: Error) => error.message)
    if (typeof route === 'string') {
      setNotice(route)
      return
    }
    location.hash = hrefOf(route)
    setTyped('')
    setOpen(false)
    field.current?.blur()
  }
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'ArrowDown') setSelected(Math.min(selected + 1, suggestions.length - 1))
    else if (event.key === 'ArrowUp') setSelected(Math.max(selected - 1, 0))
    // The rendered list may lag behind the input.
    else if (event.key === 'Enter') void open(currentSuggestions(field.current?.value ?? '')[selected])
    else if (event.key === 'Escape') setOpen(false)
    else return
    event.preventDefault()
  }
  const isShown = isOpen && suggestions.length > 0 && notice === undefined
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
        {...(isShown ? { 'aria-activedescendant': `suggestion-${selected}` } : {})}
        placeholder="Height, id, namespace or text"
        autocomplete="off"
        spellcheck={false}
        value={typed}
        onInput={(event) => {
          setTyped(event.currentTarget.value)
          setSelected(0)
          setNotice(undefined)
          setOpen(true)
        }}
        onKeyDown={onKeyDown}
        onFocus={() => setOpen(true)}
        onBlur={() => setOpen(false)}
      />
      <div id="suggestions" class="popup suggestions" role="listbox" aria-label="Results" hidden={!isShown}>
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
              void open(suggestion)
            }}
          >
            <span class="group">{suggestion.group}</span> <span class="preview">{suggestion.title}</span>
          </div>
        ))}
      </div>
      <p id="search-help" class="popup" hidden={!isOpen || suggestions.length > 0}>
        Search by block height, block or message id, namespace (<code>orders/*</code>), validator name, time (
        <code>14:05</code>, <code>2026-12-18T10:00Z</code>), or a message’s exact text or hex.
      </p>
      {isOpen && notice !== undefined && (
        <p class="popup" role="alert">
          {notice}
        </p>
      )}
    </search>
  )
}

function currentSuggestions(typed: string): readonly Suggestion[] {
  return suggestionsFor(typed, {
    validators: validators.value?.validators ?? [],
    namespaces: namespaces.value,
    messages: (latestMessages.peek() ?? []).map(({ id, data }) => ({ id, text: previewOf(data, 'auto') })),
    finalHeight: finalHeight.peek(),
  })
}
