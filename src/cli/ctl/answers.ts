/**
 * Checks what a control socket answers, before any command reads it. Root's commands connect to the
 * sockets of all users, and any user can answer anything there. Pure.
 */

import type { SocketKind } from '../../features/admin/socket-path.js'
import { escapeInvisible } from '../../parent/kids/sanitize.js'
import { phaseByState } from './member-states.js'

/** Both are far above any real answer, and far below what overflows the stack. */
const maxDepth = 16
const maxItems = 50_000

/**
 * Parses JSON into a value that is safe to print and to convert to a string: control characters are
 * escaped, and no key hides a method such as `toString`. Returns undefined for other text.
 */
export function parseAnswer(json: string): unknown {
  try {
    return sanitize(JSON.parse(json), 0)
  } catch {
    return undefined
  }
}

function sanitize(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return escapeInvisible(value)
  if (typeof value !== 'object' || value === null) return value
  if (depth > maxDepth) throw new RangeError('too deep')
  if (Array.isArray(value)) {
    if (value.length > maxItems) throw new RangeError('too long')
    return value.map((item) => sanitize(item, depth + 1))
  }
  const result: Record<string, unknown> = {}
  for (const [key, item] of Object.entries(value)) {
    if (!(key in Object.prototype)) result[escapeInvisible(key)] = sanitize(item, depth + 1)
  }
  return result
}

/*
 * The shapes list only the fields whose type a command depends on, because it calls a method, reads
 * a member or opens a path. A field that is only printed or calculated with may have any type.
 * Servers of every release must pass, so a field that was added later is optional.
 */

type Shape = (value: unknown) => boolean

const text: Shape = (value) => typeof value === 'string'
/** At most PATH_MAX, because paths are matched against regular expressions. */
const path: Shape = (value) => typeof value === 'string' && value.length <= 4_096
/** A pid, a count or a time, within the range of `Date`. */
const number: Shape = (value) => typeof value === 'number' && Math.abs(value) < 8e15

function optional(shape: Shape): Shape {
  return (value) => value === undefined || shape(value)
}

function nullable(shape: Shape): Shape {
  return (value) => value === null || shape(value)
}

function list(shape: Shape): Shape {
  return (value) => Array.isArray(value) && value.every(shape)
}

function object(fields: Readonly<Record<string, Shape>> = {}): Shape {
  const entries = Object.entries(fields)
  return (value) =>
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    entries.every(([name, shape]) => shape(Reflect.get(value, name)))
}

const traffic = optional(object({ received: object(), sent: object() }))
const kidFields = { number, state: text, label: text }
const kids = list(object(kidFields))
const listeners = list(object({ name: text, address: text }))
const options = list(object({ name: text, value: text, origin: text }))
const requestRecords = list(object({ at: number, since: number, text }))

const serverStatus = object({
  name: text,
  pid: number,
  url: text,
  phase: text,
  kids,
  listeners,
  states: object(),
  counters: object({ kills: object() }),
  rates: object({ 1: object(), 10: object(), 60: object() }),
  reloads: list(object({ at: number, reason: text })),
  projects: optional(list(object({ path, realPath: path }))),
  options: optional(options),
  crashes: optional(object({ last: optional(object({ at: number, message: optional(text) })) })),
  findings: optional(list(object({ title: text, text }))),
  requests: optional(object({ failed: optional(requestRecords), slow: optional(requestRecords) })),
  canary: optional(nullable(object({ new: object(), old: object() }))),
  release: optional(object()),
  machine: optional(object({ memory: optional(object()) })),
  messages: traffic,
  schedule: optional(
    object({ nextAt: optional(number), lastRun: optional(object({ startedAt: number })) }),
  ),
})

const listStatus = object({
  pid: number,
  file: path,
  servers: list(
    object({
      name: text,
      state: (value) => typeof value === 'string' && Object.hasOwn(phaseByState, value),
      pid: optional(number),
    }),
  ),
})

const reloadResult = object({ warnings: optional(list(text)) })

const leaks = object({ kids: list(object({ sample: optional(object({ growth: list(text) })) })) })

/** By path, with `N` for a kid's number. Any other answer is an object. */
const shapesByPath: Readonly<Record<string, Shape>> = {
  '/kids': kids,
  '/kids/N': object({
    ...kidFields,
    connections: list(object({ clients: list(text) })),
    detachedConnections: list(object()),
    messages: traffic,
  }),
  '/kids/N/stack': object({ stack: list(text) }),
  '/kids/N/inspector': object({
    address: (value) =>
      typeof value === 'string' && /^ws:[^#]*$/.test(value) && URL.canParse(value),
  }),
  '/leaks': leaks,
  '/kids/N/leaks': leaks,
  '/requests': object({ failed: requestRecords, slow: requestRecords }),
  '/listeners': listeners,
  '/options': options,
  '/samples': list(object({ at: number })),
  '/events': object({ kind: text, at: number }),
  '/configuration': object({
    files: list(path),
    node: optional(path),
    start: optional(object({ directory: path })),
  }),
  '/reload': reloadResult,
  '/environment': reloadResult,
  '/upgrade': reloadResult,
  '/stop': object({ cuts: optional(list(object())) }),
  '/drains': object({ cuts: list(object()), draining: list(object()) }),
  '/apply': object({ started: list(text), removed: list(text) }),
}

/** Whether commands can use this answer to `resource`, or this one message of its stream. */
export function isValidAnswer(answer: unknown, resource: string, kind: SocketKind): boolean {
  const route = resource.replace(/\?.*/, '').replace(/\d+/, 'N')
  if (route === '/status') return (kind === 'list' ? listStatus : serverStatus)(answer)
  return (shapesByPath[route] ?? object())(answer)
}
