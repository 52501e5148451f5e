// Message data in the format that the user selected for its namespace.
import { signal } from '@preact/signals'
import { readPreference, writePreference } from '../preferences.ts'
import { type Format, formats, previewOf, formatData } from '../logic/message-text.ts'
import { Card, countOf } from './common.tsx'

const shownBytesMax = 16 * 1024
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

export function Preview({ data, namespace }: { data: Uint8Array; namespace: string | undefined }) {
  return <bdi class="preview">{previewOf(data, formatOf(namespace))}</bdi>
}

export function MessageData({
  title = 'Data',
  data,
  namespace,
}: {
  title?: string
  data: Uint8Array
  namespace: string | undefined
}) {
  const { format, text, hiddenBytes } = formatData(data, formatOf(namespace), shownBytesMax)
  const select = (
    <label>
      Format{' '}
      <select
        value={formatOf(namespace)}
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
      {hiddenBytes > 0 && <p class="note">{countOf(hiddenBytes, 'more byte')} not shown.</p>}
    </Card>
  )
}
