// Encodes a message's `json`. test/vectors/written-json.json holds python/diseq/_json/write.py to the same bytes.

/** The deepest nesting that `readJson` accepts. */
const depthMax = 64

/** `JSON.stringify`, but it refuses a value that it would change silently, or that `readJson` would refuse. A property
 *  that is undefined is omitted. @throws TypeError, RangeError with the path of the value. */
export function writeJson(value: unknown): string {
  const path: string[] = []
  const where = () => `json${path.map((key) => (/^\d+$/.test(key) ? `[${key}]` : `.${key}`)).join('')}`

  const writeText = (text: string): string => {
    if (text.includes('\0') || !text.isWellFormed())
      throw new RangeError(`${where()}: readers refuse a string with NUL or an unpaired surrogate`)
    return JSON.stringify(text)
  }

  const writeMember = (key: string, member: unknown): string => {
    path.push(key)
    const text = write(member)
    path.pop()
    return text
  }

  const write = (given: unknown): string => {
    const own = resolved(given)
    if (own === null || typeof own === 'boolean') return String(own)
    if (typeof own === 'string') return writeText(own)
    if (typeof own === 'number') {
      if (Math.abs(own) <= Number.MAX_SAFE_INTEGER) return String(own)
      throw new RangeError(`${where()}: expected a number within ±(2⁵³ − 1), got ${own}; send it as a string`)
    }
    const type = Object.prototype.toString.call(own).slice('[object '.length, -1)
    if (type !== 'Array' && type !== 'Object')
      throw new TypeError(`${where()}: JSON cannot represent this ${type}; ${remedyFor(type)}`)
    if (path.length >= depthMax)
      throw new RangeError(`json: the value is circular, or nested more than ${depthMax} levels deep`)
    if (Array.isArray(own)) return `[${Array.from(own, (item, at) => writeMember(`${at}`, item))}]`
    const members = Object.entries(own as object).filter(([, member]) => member !== undefined)
    return `{${members.map(([key, member]) => `${writeText(key)}:${writeMember(key, member)}`)}}`
  }

  return write(value)
}

/** Applies `toJSON`, except where it hides a mistake: a Buffer would become an object, and an invalid Date null. */
function resolved(value: unknown): unknown {
  const toJSON = typeof value === 'object' && (value as { toJSON?: unknown } | null)?.toJSON
  if (typeof toJSON !== 'function' || ArrayBuffer.isView(value)) return value
  return value instanceof Date && Number.isNaN(value.getTime()) ? value : toJSON.call(value)
}

function remedyFor(type: string): string {
  if (type === 'Promise') return 'await it first'
  return type === 'Undefined' ? 'use null' : 'convert it to a string, an array or a plain object'
}
