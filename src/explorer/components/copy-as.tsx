// Copies a view's request as a shell command or client code.
import { useState } from 'preact/hooks'
import type { Commands } from '../logic/commands.ts'

const names: readonly (readonly [keyof Commands, string])[] = [
  ['curl', 'curl'],
  ['diseq', 'diseq'],
  ['typescript', 'TypeScript'],
]

export function CopyAs({ commands }: { commands: Commands | undefined }) {
  const [notice, setNotice] = useState('')
  if (commands === undefined) return null
  const copy = async (text: string, name: string): Promise<void> => {
    // The clipboard is unavailable over plain HTTP from another host; show the text instead.
    const isCopied = await navigator.clipboard?.writeText(text).then(
      () => true,
      () => false,
    )
    setNotice(isCopied === true ? `Copied as ${name}.` : text)
  }
  return (
    <div class="copy">
      Copy as
      {names.map(([key, name]) => {
        const text = commands[key]
        return (
          text && (
            <button type="button" key={key} onClick={() => void copy(text, name)}>
              {name}
            </button>
          )
        )
      })}
      <span role="status">{notice}</span>
    </div>
  )
}
