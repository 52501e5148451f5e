// Layout components and formatters shared by all views.
import type { ComponentChildren } from 'preact'
import { durationOf } from '../../core/codec/index.ts'
import { isConfined, validators } from '../data/feed.ts'
import { shownIds, shownNamespaces } from '../data/shown.ts'
import { shortId, shortName, visibleName } from '../logic/names.ts'
import { hrefOf, type Route } from '../logic/routes.ts'
import { timeText } from '../logic/times.ts'
import type { AsyncState } from './hooks.ts'

interface Parent {
  readonly children: ComponentChildren
}

/** `pager` is repeated below the content. */
export function Page({
  title,
  lead,
  actions,
  pager,
  children,
}: Parent & {
  title: string
  lead?: ComponentChildren
  actions?: ComponentChildren
  pager?: ComponentChildren
}) {
  return (
    <article>
      <div class="heading">
        <div>
          <h1>{title}</h1>
          {lead && <p class="lead">{lead}</p>}
        </div>
        {(actions || pager) && (
          <div class="actions">
            {actions}
            {pager}
          </div>
        )}
      </div>
      {children}
      {pager && <div class="actions pager">{pager}</div>}
    </article>
  )
}

export function Card({ title, aside, children }: Parent & { title?: string; aside?: ComponentChildren }) {
  return (
    <div class="card">
      {title !== undefined && (
        <div class="card-title">
          <h2>{title}</h2>
          {aside && <div class="quiet">{aside}</div>}
        </div>
      )}
      {children}
    </div>
  )
}

export function Stats({
  items,
}: {
  items: readonly (readonly [name: string, value: string | undefined, note: string])[]
}) {
  return (
    <dl class="stats">
      {items.map(([name, value, note]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd class="value">{value ?? '–'}</dd>
          <dd class="quiet">{note}</dd>
        </div>
      ))}
    </dl>
  )
}

/** Rows whose value is undefined are omitted. */
export function Facts({ rows }: { rows: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {rows
        .filter(([, value]) => value !== undefined)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  )
}

/** A table head. The prefix `>` right-aligns a column, and the suffix `?` hides it on phones. */
export function Columns({ names }: { names: readonly string[] }) {
  return (
    <thead>
      <tr>
        {names.map((name) => (
          <th
            key={name}
            scope="col"
            class={`${name.startsWith('>') ? 'number' : ''} ${name.endsWith('?') ? 'extra' : ''}`}
          >
            {name.replace(/^>|\?$/g, '')}
          </th>
        ))}
      </tr>
    </thead>
  )
}

export function Table({ label, columns, children }: Parent & { label: string; columns: readonly string[] }) {
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: must be scrollable by keyboard
    <section class="scroll" aria-label={label} tabIndex={0}>
      <table>
        <Columns names={columns} />
        <tbody>{children}</tbody>
      </table>
    </section>
  )
}

export function Link({ to, children, ...rest }: Parent & { to: Route; class?: string; title?: string }) {
  return (
    <a href={hrefOf(to)} {...rest}>
      {children}
    </a>
  )
}

/** A link styled as a button; renders nothing without a target. */
export function LinkButton({ to, children }: Parent & { to: Route | false }) {
  return to === false ? null : (
    <Link to={to} class="button">
      {children}
    </Link>
  )
}

export function BlockLink({ height }: { height: number }) {
  if (isConfined.value) return <span>{height.toLocaleString()}</span>
  return <Link to={{ view: 'block', height }}>{height.toLocaleString()}</Link>
}

export function NamespaceLink({ namespace }: { namespace: string | undefined }) {
  if (namespace === undefined) return <span class="quiet">none</span>
  shownNamespaces.set(namespace, true)
  return (
    <Link to={{ view: 'namespace', namespace }} class="namespace" title={visibleName(namespace)}>
      {shortName(namespace)
        .split(/(?<=\/)/)
        .flatMap((part, at) => (at === 0 ? part : [<wbr key={part + at} />, part]))}
    </Link>
  )
}

/** An abbreviated hash; the tooltip has all of it. */
export function Hash({ of }: { of: string }) {
  shownIds.set(shortId(of), of)
  return (
    <code class="hash" title={of}>
      {shortId(of)}
    </code>
  )
}

export function Time({ at }: { at: number }) {
  return <time dateTime={new Date(at).toISOString()}>{timeText(at)}</time>
}

export type Tone = 'good' | 'weak' | 'bad' | 'info' | 'neutral'

export function Badge({ tone, children }: Parent & { tone: Tone }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

/** Stands in for a value that is loading, failed to load, or does not exist. */
export function Placeholder({ loaded, empty }: { loaded: AsyncState<unknown>; empty?: string }) {
  if (loaded.error !== undefined) return <Verdict ok={false}>{loaded.error}</Verdict>
  return <p class="empty">{'value' in loaded ? (empty ?? 'Not found.') : 'Loading…'}</p>
}

/** The outcome of a verification. The symbol repeats what the colour says. */
export function Verdict({ ok, children }: Parent & { ok: boolean }) {
  return (
    <p class={ok ? 'verdict good' : 'verdict bad'} role={ok ? undefined : 'alert'}>
      <span aria-hidden="true">{ok ? '✓' : '✗'}</span> <span>{children}</span>
    </p>
  )
}

/** Downloads bytes as they are, and any other value as JSON. */
export function Download({ name, value, children }: Parent & { name: string; value: unknown }) {
  const save = () => {
    const blob =
      value instanceof Uint8Array
        ? new Blob([value.slice()], { type: 'application/octet-stream' })
        : new Blob([JSON.stringify(value)], { type: 'application/json' })
    const url = URL.createObjectURL(blob)
    const link = Object.assign(document.createElement('a'), { href: url, download: name })
    link.click()
    URL.revokeObjectURL(url)
  }
  return (
    <button type="button" onClick={save}>
      {children}
    </button>
  )
}

export function countOf(count: number, noun: string): string {
  return `${count.toLocaleString()} ${noun}${count === 1 ? '' : 's'}`
}

export function ageOf(time: number, now: number): string {
  const ms = now - time
  return ms < 1_000 ? 'just now' : `${durationOf(Math.floor(ms / 1_000) * 1_000)} ago`
}

export function sizeOf(bytes: number): string {
  const exponent = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${(bytes / 1024 ** exponent).toFixed(exponent === 0 ? 0 : 1)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][exponent]}`
}

/** A removed validator keeps its index, with power 0. */
export function isActive({ power }: { readonly power: number }): boolean {
  return power > 0
}

export function validatorName(index: number | null): string {
  if (index === null) return 'none'
  return visibleName(validators.value?.validators[index]?.name || `validator ${index}`)
}

export function validatorNames(indexes: readonly number[]): string {
  return indexes.map(validatorName).join(', ')
}

/** Whether key presses in this element are text input. */
export function isInput(element: EventTarget | null): boolean {
  return element instanceof HTMLElement && /^(INPUT|TEXTAREA|SELECT)$/.test(element.tagName)
}

/** Attributes for a field that takes a name, which a phone must not capitalize or correct. */
export const verbatim = {
  autocomplete: 'off',
  autocapitalize: 'none',
  spellcheck: false,
  autoCorrect: 'off',
} as const
