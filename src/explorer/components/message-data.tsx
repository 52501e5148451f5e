// Message data in the format that the user selected for its namespace.
import { signal } from '@preact/signals'
import { useMemo, useState } from 'preact/hooks'
import { shownMessages } from '../data/shown.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { type Format, formats, previewOf, formatData } from '../logic/message-text.ts'
import { Card, countOf, Download } from './common.tsx'

/** Laying out a large message can take seconds, so the rest waits for a click. */
const firstBytes = 16 * 1024
const chosen = signal<Readonly<Record<string, Format>>>(read())

function read(): Record<string, Format> {
  try {
    return JSON.parse(readPreference('formats') ?? '{}') as Record<string, Format>
  } catch {
    return {}
  }
}

function formatOf(namespace: string | undefined): Format {
  const name = namespace ?? ''
  // A namespace may be named like an inherited property, such as `constructor`.
  return (Object.hasOwn(chosen.value, name) ? chosen.value[name] : undefined) ?? 'auto'
}

function chooseFormat(namespace: string | undefined, format: Format): void {
  chosen.value = { ...chosen.value, [namespace ?? '']: format }
  writePreference('formats', JSON.stringify(chosen.value))
}

/** @param data the content of `message`. */
export function Preview({
  data,
  message: { id, height, namespace },
}: {
  data: Uint8Array
  message: { readonly id: string; readonly height: number; readonly namespace?: string | undefined }
}) {
  const text = previewOf(data, formatOf(namespace))
  shownMessages.set(id, { text, height })
  return <bdi class="preview">{text}</bdi>
}

/** @param id the message's id or the data's key, which names the download. */
export function MessageData({
  title = 'Data',
  id,
  data,
  namespace,
}: {
  title?: string
  id: string
  data: Uint8Array
  namespace: string | undefined
}) {
  const [maxBytes, setMaxBytes] = useState(firstBytes)
  const wanted = formatOf(namespace)
  const { format, text, hiddenBytes } = useMemo(
    () => formatData(data, wanted, maxBytes),
    [data, wanted, maxBytes],
  )
  const select = (
    <label>
      Format{' '}
      <select
        value={wanted}
        onChange={(event) => chooseFormat(namespace, event.currentTarget.value as Format)}
      >
        {formats.map((name) => (
          <option key={name} value={name}>
            {name === 'auto' ? `auto (${format})` : name}
          </option>
        ))}
      </select>
    </label>
  )
  return (
    <Card title={`${title} (${countOf(data.length, 'byte')})`} aside={select}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: must be scrollable by keyboard */}
      <pre tabIndex={0}>{text}</pre>
      <p class="note inline">
        {hiddenBytes > 0 && (
          <>
            {countOf(hiddenBytes, 'more byte')} not shown.
            <button type="button" onClick={() => setMaxBytes(data.length)}>
              Show all
            </button>
          </>
        )}
        <Download name={`data-${id.slice(0, 8)}.bin`} value={data}>
          Download data
        </Download>
      </p>
    </Card>
  )
}
