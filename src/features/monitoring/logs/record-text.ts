/**
 * The text of a log record for people: on the server's terminal, and in `preforkd logs`. Pure. Any
 * field may have any type and content.
 */

import { kidEventPrefix } from '../../../common/log-events.js'
import { sanitizeLine } from '../../../parent/kids/sanitize.js'
import type { JsonObject } from '../../../parent/reporting/json-object.js'

/** The fields that every line has, or that get their own place in the text. */
const fieldsWithFixedPosition = new Set([
  'level',
  'severity',
  'time',
  'pid',
  'kid',
  'stream',
  'msg',
])

interface RecordStyle {
  /** Whether to keep the colors in a kid's output. */
  readonly colors: 'keep' | 'strip'
  /** Whether `name` is the server's name. If the server has none, it is a field of the app. */
  readonly hasServerName: boolean
}

/**
 * Returns at least one line, without control characters. Each line of a kid's output begins with
 * the kid's number, and the further lines of the parent's own message are indented. So none can
 * pass for another record.
 */
export function formatRecordLines(record: Readonly<JsonObject>, style: RecordStyle): string[] {
  const { msg = '', message, kid, stream, event, err, stack } = record
  const stacks = [...formatError(err), ...formatStack(stack)]
  if (stream === undefined) {
    // The parent's messages repeat their fields.
    const lines = splitLines([toText(msg), ...stacks], 'strip')
    return lines.map((line, index) => (index === 0 ? line : `  ${line}`))
  }
  const isMessageRepeated = typeof message === 'string' && message.replaceAll('\n', '\\x0a') === msg
  // The message says the same as one of preforkd's events. An app's event may be all that it logs.
  const isOwnEvent = typeof event === 'string' && event.startsWith(kidEventPrefix)
  const isOmitted = (name: string) =>
    fieldsWithFixedPosition.has(name) ||
    name === 'hostname' ||
    (name === 'name' && style.hasServerName) ||
    (name === 'message' && isMessageRepeated) ||
    (name === 'event' && isOwnEvent) ||
    name === 'err' ||
    name === 'stack'
  const summary = toText(isMessageRepeated ? message : msg)
  const details = formatFields(record, isOmitted)
  const text = summary === '' || details === '' ? summary + details : `${summary} ${details}`
  const prefix = `kid ${typeof kid === 'number' ? kid : '?'} | `
  return splitLines([text, ...stacks], style.colors).map((line) => prefix + line)
}

/** The fields as one JSON object, or nothing if all are omitted. */
function formatFields(record: Readonly<JsonObject>, isOmitted: (name: string) => boolean): string {
  let fields: JsonObject | undefined
  for (const name of Object.keys(record)) {
    if (isOmitted(name)) continue
    fields ??= {}
    // An assignment would set the prototype.
    if (name === '__proto__') fields = { ...fields, [name]: record[name] }
    else fields[name] = record[name]
  }
  return fields === undefined ? '' : toText(fields)
}

function splitLines(texts: readonly string[], colors: RecordStyle['colors']): string[] {
  const text = texts.join('\n')
  return (text.includes('\n') ? text.split('\n') : [text]).map((line) => sanitizeLine(line, colors))
}

/** pino and bunyan log `err.stack`. */
function formatError(err: unknown): string[] {
  if (err === undefined) return []
  const hasStack = typeof err === 'object' && err !== null && 'stack' in err
  return [toText(hasStack && typeof err.stack === 'string' && err.stack !== '' ? err.stack : err)]
}

/** winston logs `stack` as text, and the parent a blocked kid's frames as an array. */
function formatStack(stack: unknown): string[] {
  if (stack === undefined) return []
  return Array.isArray(stack) ? stack.map((frame) => `    at ${toText(frame)}`) : [toText(stack)]
}

/** A template literal would throw for an object with the key `toString`. */
function toText(value: unknown): string {
  if (typeof value === 'string') return value
  try {
    return JSON.stringify(value)
  } catch {
    // Only for a bigint, because a replacer takes JSON.stringify off its fast path.
    return JSON.stringify(value, (_, each: unknown) =>
      typeof each === 'bigint' ? `${each}` : each,
    )
  }
}
