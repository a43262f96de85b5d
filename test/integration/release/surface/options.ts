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
export type OptionInput = Readonly<Record<string, unknown>>

/** A server of each kind. Every option is tried with all of them. */
const serverKinds: Readonly<Record<string, OptionInput>> = {
  tcp: { handler: '/file' },
  http: { handler: '/file', protocol: 'http' },
  app: { app: '/file' },
  kid: { kid: 'program --flag' },
  server: { server: 'program --flag' },
}

/**
 * For options that none of those accepts, because they need other options or choose what serves.
 */
const specialServers: Readonly<Record<string, OptionInput>> = {
  'any kind': {},
  'much more': {
    ...serverKinds.http,
    listen: '7007?tls',
    tlsCert: '/file',
    tlsClients: 'ask',
    tlsCa: '/file',
    proxyProtocol: 'required',
    overload: 'abrupt',
    accessLog: '-',
  },
  retrying: { ...serverKinds.tcp, retryStart: 'on' },
  scheduled: { ...serverKinds.app, listen: 'off', schedule: '0 3 * * *' },
}

/** The first release has neither TLS nor an access log. */
function specialServersFor(flags: readonly Flag[]): Readonly<Record<string, OptionInput>> {
  if (flags.some(({ name }) => name === 'tlsCert')) return specialServers
  const muchMore = { ...serverKinds.http, proxyProtocol: 'required', overload: 'abrupt' }
  return { ...specialServers, 'much more': muchMore }
}

/**
 * A sample value for each placeholder in `--help`, and for options that need a specific one. No
 * default equals these numbers.
 */
const sampleByPlaceholder: Readonly<Record<string, string | number | readonly string[]>> = {
  ADDRESS: '127.0.0.1:7007',
  COMMAND: 'program --flag',
  CRON: '0 3 * * *',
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
  ZONE: 'europe/berlin',
  allowFrom: '10.0.0.0/8',
  trustedProxies: '10.0.0.0/8',
}

const hooks = ['onGone', 'onIdle', 'onOverload', 'onReady', 'onReload', 'onRound', 'onSpawn']

/** These hooks came with `restartDelay`, in 0.5.0. */
function laterHooksFor(flags: readonly Flag[]): string[] {
  return flags.some(({ name }) => name === 'restartDelay') ? ['onCrash', 'onHealth'] : []
}

/** Sample values for the options that can only be set from code. */
const codeOnlySamples: OptionInput = {
  ...Object.fromEntries([...hooks, 'onStop'].map((name) => [name, () => {}])),
  env: { NAME: 'value' },
  log: pino({ level: 'silent' }),
}

/** Lists the accepted values, and the defaults. */
export async function listOptions(folder: string, flags: readonly Flag[]): Promise<string[]> {
  const resolveOptions = await loadOptionResolver(folder)
  const optionLines = new Set<string>()
  const tryAll = (name: string, value: unknown, servers: Readonly<Record<string, OptionInput>>) => {
    const before = optionLines.size
    for (const [kind, given] of Object.entries(servers)) {
      const options = resolveOptions({ ...given, [name]: value })
      if (options === undefined) continue
      optionLines.add(
        `option of ${kind}: ${name} ${formatValue(value)} is ${resolvedValue(name, options)}`,
      )
    }
    return optionLines.size > before
  }
  const givenOptions = [
    ...flags.flatMap(({ name, takes }) =>
      sampleValues(name, takes).map((value) => [name, value] as const),
    ),
    ...Object.entries(codeOnlySamples),
    ...laterHooksFor(flags).map((name) => [name, () => {}] as const),
  ]
  const refusedOptions = givenOptions.filter(
    ([name, value]) =>
      !tryAll(name, value, serverKinds) && !tryAll(name, value, specialServersFor(flags)),
  )
  if (refusedOptions.length > 0)
    throw new Error(`no server takes these options: ${formatValue(refusedOptions)}`)
  const names = new Set(givenOptions.map(([name]) => name))
  for (const [kind, given] of Object.entries(serverKinds)) {
    for (const [name, value] of Object.entries(resolveOptions(given) ?? {})) {
      // These depend on the machine.
      if (name === 'startKids' || name === 'maxKids') continue
      if (names.has(name)) optionLines.add(`default of ${kind}: ${name} ${formatValue(value)}`)
    }
  }
  return [...optionLines]
}

/** Distributes all options over as few valid servers as possible. */
export async function serversCoveringAllOptions(
  folder: string,
  flags: readonly Flag[],
): Promise<OptionInput[]> {
  const resolveOptions = await loadOptionResolver(folder)
  const servers: OptionInput[] = Object.values({ ...serverKinds, ...specialServersFor(flags) })
  const changed = new Set<number>()
  for (const { name, takes } of flags) {
    const [value] = sampleValues(name, takes)
    const acceptsOption = (given: OptionInput) =>
      given[name] === value ||
      (!(name in given) && resolveOptions({ ...given, [name]: value }) !== undefined)
    const serverIndex = servers.findIndex(acceptsOption)
    servers[serverIndex] = { ...servers[serverIndex], [name]: value }
    changed.add(serverIndex)
  }
  return servers.filter((_, at) => changed.has(at))
}

/** Returns a function that resolves options, or returns undefined if they are rejected. */
async function loadOptionResolver(
  folder: string,
): Promise<(given: OptionInput) => Options | undefined> {
  const { createPreforker } = await import(pathToFileURL(join(folder, 'dist/index.js')).href)
  return (given) => {
    try {
      return createPreforker(given).options
    } catch {
      return undefined
    }
  }
}

function sampleValues(name: string, takes: string): unknown[] {
  const words = takes.slice(1, -1).split('|')
  return words.map((word) => {
    const value = sampleByPlaceholder[name] ?? sampleByPlaceholder[word] ?? word
    if (/^[A-Z]/.test(`${value}`)) throw new Error(`there is no sample for ${word}`)
    return value
  })
}

/** The resolved value of an option. Some options are merged into other fields. */
function resolvedValue(name: string, options: Options): string {
  // The deprecated copies of `serves` are not enumerable, and must not hide it.
  if (Object.keys(options).includes(name)) return formatValue(options[name as keyof Options])
  const { serves, fixed, minSpare, hooks } = options
  return formatValue({ serves, fixed, minSpare, hooks })
}

/** Formats a value, including those that JSON cannot represent. */
function formatValue(value: unknown): string {
  if (typeof value === 'object' && value !== null && 'info' in value) return 'a logger'
  const text = JSON.stringify(value, (_, inner) => (typeof inner === 'function' ? 'f()' : inner))
  return text ?? 'off'
}
