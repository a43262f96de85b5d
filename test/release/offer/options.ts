/**
 * Lists the values that a built checkout's options accept, how each is interpreted, and the
 * defaults.
 */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { pino } from 'pino'
import type { Options } from 'preforkd'

/** A CLI option, with its accepted values as `--help` shows them. */
export interface Flag {
  readonly name: string
  /** Such as `<TIME|off>`. */
  readonly takes: string
}

/** Options as a program passes them. */
export type Given = Readonly<Record<string, unknown>>

/** A server of each kind. Every option is tried with all of them. */
const kinds: Readonly<Record<string, Given>> = {
  tcp: { handler: '/file' },
  http: { handler: '/file', protocol: 'http' },
  app: { app: '/file' },
  kid: { kid: 'program --flag' },
  server: { server: 'program --flag' },
}

/**
 * For options that none of those accepts, because they need other options or choose what serves.
 */
const rarer: Readonly<Record<string, Given>> = {
  'any kind': {},
  'much more': {
    ...kinds.http,
    listen: '7007?tls',
    tlsCert: '/file',
    tlsClients: 'ask',
    tlsCa: '/file',
    proxyProtocol: 'required',
    overload: 'abrupt',
    accessLog: '-',
  },
}

/**
 * A sample value for each placeholder in `--help`, and for options that need a specific one. No
 * default equals these numbers.
 */
const samples: Readonly<Record<string, string | number | readonly string[]>> = {
  ADDRESS: '127.0.0.1:7007',
  COMMAND: 'program --flag',
  DIRECTORY: '/directory',
  // A log file must be in a directory that the user can write to.
  FILE: `/tmp/preforkd-offer-${process.pid}`,
  FLAG: ['--no-warnings'],
  GROUP: 'nogroup',
  'HOST:PORT': '127.0.0.1:7007',
  LEVEL: 'debug',
  MODE: '027',
  N: 7,
  'N%': '7%',
  NAME: 'name',
  PATH: '/path',
  SIZE: '70MB',
  TEXT: 'text',
  TIME: '7ms',
  USER: 'nobody',
  WORD: ['word'],
  trustedProxies: '10.0.0.0/8',
}

const hooks = ['onGone', 'onIdle', 'onOverload', 'onReady', 'onReload', 'onRound', 'onSpawn']

/** Sample values for the options that can only be set from code. */
const samplesOfCode: Given = {
  ...Object.fromEntries([...hooks, 'onStop'].map((name) => [name, () => {}])),
  env: { NAME: 'value' },
  log: pino({ level: 'silent' }),
}

/** Lists the accepted values, and the defaults. */
export async function optionsOf(folder: string, flags: readonly Flag[]): Promise<string[]> {
  const read = await readerOf(folder)
  const offered = new Set<string>()
  const tryAll = (name: string, value: unknown, servers: Readonly<Record<string, Given>>) => {
    const before = offered.size
    for (const [kind, given] of Object.entries(servers)) {
      const options = read({ ...given, [name]: value })
      if (options === undefined) continue
      offered.add(`option of ${kind}: ${name} ${shown(value)} is ${meaningOf(name, options)}`)
    }
    return offered.size > before
  }
  const given = [
    ...flags.flatMap(({ name, takes }) =>
      valuesOf(name, takes).map((value) => [name, value] as const),
    ),
    ...Object.entries(samplesOfCode),
  ]
  const refused = given.filter(
    ([name, value]) => !tryAll(name, value, kinds) && !tryAll(name, value, rarer),
  )
  if (refused.length > 0) throw new Error(`no server takes these options: ${shown(refused)}`)
  const names = new Set(given.map(([name]) => name))
  for (const [kind, given] of Object.entries(kinds)) {
    for (const [name, value] of Object.entries(read(given) as Options)) {
      // These depend on the machine.
      if (name === 'startKids' || name === 'maxKids') continue
      if (names.has(name)) offered.add(`default of ${kind}: ${name} ${shown(value)}`)
    }
  }
  return [...offered]
}

/** Distributes all options over as few valid servers as possible. */
export async function serversWithAll(folder: string, flags: readonly Flag[]): Promise<Given[]> {
  const read = await readerOf(folder)
  const servers: Given[] = Object.values({ ...kinds, ...rarer })
  const changed = new Set<number>()
  for (const { name, takes } of flags) {
    const [value] = valuesOf(name, takes)
    const takesIt = (given: Given) =>
      given[name] === value || (!(name in given) && read({ ...given, [name]: value }) !== undefined)
    const at = servers.findIndex(takesIt)
    servers[at] = { ...servers[at], [name]: value }
    changed.add(at)
  }
  return servers.filter((_, at) => changed.has(at))
}

/** Returns a function that resolves options, or returns undefined if they are rejected. */
async function readerOf(folder: string): Promise<(given: Given) => Options | undefined> {
  const { createPreforker } = await import(pathToFileURL(join(folder, 'dist/index.js')).href)
  return (given) => {
    try {
      return createPreforker(given).options
    } catch {
      return undefined
    }
  }
}

function valuesOf(name: string, takes: string): unknown[] {
  const words = takes.slice(1, -1).split('|')
  return words.map((word) => {
    const value = samples[name] ?? samples[word] ?? word
    if (/^[A-Z]/.test(`${value}`)) throw new Error(`there is no sample for ${word}`)
    return value
  })
}

/** The resolved value of an option. Some options are merged into other fields. */
function meaningOf(name: string, options: Options): string {
  if (name in options) return shown(options[name as keyof Options])
  const { serves, fixed, minSpare, hooks } = options
  return shown({ serves, fixed, minSpare, hooks })
}

/** Formats a value, including those that JSON cannot represent. */
function shown(value: unknown): string {
  if (typeof value === 'object' && value !== null && 'info' in value) return 'a logger'
  const text = JSON.stringify(value, (_, inner) => (typeof inner === 'function' ? 'f()' : inner))
  return text ?? 'off'
}
