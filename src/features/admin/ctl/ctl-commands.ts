/**
 * Implements the commands of `preforkd ctl`, for both the command line and the interactive prompt.
 */

import { UsageError } from '../../../errors.js'
import type { RollbackResult } from '../../../parent/server/reloads.js'
import type { OptionReport, ServerReport } from '../report/report.js'
import { type Control, RefusedError } from './ctl-client.js'
import { saveHeap, saveProfile } from './ctl-inspect.js'
import { browse, pageUrl } from './ctl-open.js'
import { saveLoad } from './ctl-record.js'
import { runReload } from './ctl-reload.js'
import {
  type EventReport,
  eventText,
  kidColumns,
  kidText,
  listenersText,
  optionsText,
  requestsText,
  serverText,
  stackText,
} from './ctl-reports.js'
import { table } from './ctl-tables.js'
import { type CommandName, usages } from './ctl-usage.js'

/** The inputs of one ctl command. */
export interface Job {
  readonly control: Control
  /** The arguments after the command name. */
  readonly args: readonly string[]
  /** Whether to print the server's response as JSON. */
  readonly json: boolean
  /** The raw value of --seconds, for `profile` and `record`. */
  readonly seconds?: string
  /** The flags of `reload`. */
  readonly force?: boolean | undefined
  readonly canary?: string | undefined
  /** Aborts a command that runs indefinitely, such as `events`. */
  readonly signal?: AbortSignal
  write(text: string): void
}

/** A route. In a string, `N` is replaced by the first argument, a kid's number. */
type Path = string | ((job: Job) => string)

function pathFor(job: Job, path: Path): string {
  if (typeof path !== 'string') return path(job)
  return path.includes('N') ? path.replace('N', numberIn(job)) : path
}

/** Creates a command that GETs a route and prints it as JSON or formatted by `format`. */
function shows<Answer>(path: Path, text: (answer: Answer) => string) {
  return async (job: Job) => {
    const answer = await job.control.get<Answer>(pathFor(job, path))
    job.write(job.json ? `${JSON.stringify(answer)}\n` : text(answer))
  }
}

/**
 * Creates a command that POSTs to a route and prints a fixed message or one made from the response.
 */
function does<Answer extends object>(
  path: Path,
  said: string | ((answer: Answer) => string),
  takesTime = false,
) {
  return async (job: Job) => {
    const answer = await job.control.post<Answer>(pathFor(job, path), takesTime)
    const text = typeof said === 'string' ? `${said}\n` : said(answer)
    job.write(job.json ? `${JSON.stringify(answer)}\n` : text)
  }
}

function numberIn({ args }: Job): string {
  const [number = ''] = args
  if (/^\d{1,15}$/.test(number)) return number
  throw new UsageError(`expected a kid number, not ${JSON.stringify(number)}`)
}

function secondsIn(usual: string, { seconds = usual }: Job): number {
  const value = Number(seconds)
  if (value > 0 && value <= 600) return value
  throw new UsageError(`--seconds must be a number from 1 to 600, not ${JSON.stringify(seconds)}`)
}

const word = ({ args }: Job, at = 0) => encodeURIComponent(args[at] ?? '')

const runs: Readonly<Record<CommandName, (job: Job) => Promise<void>>> = {
  status: shows('/status', serverText),
  kids: shows<ServerReport['kids']>('/kids', (kids) => table(kidColumns(Date.now()), kids)),
  kid: shows('/kids/N', kidText),
  requests: shows('/requests', requestsText),
  stack: does('/kids/N/stack', stackText),
  profile: (job) => saveProfile(job.control, numberIn(job), secondsIn('5', job), job.write),
  record: (job) => saveLoad(job.control, secondsIn('60', job), job.write),
  heap: (job) => saveHeap(job.control, numberIn(job), job.write),
  listeners: shows('/listeners', listenersText),
  options: shows('/options', optionsText),
  open: async ({ control, json, write }) => {
    const options = await control.get<OptionReport[]>('/options')
    const url = pageUrl(options.find(({ name }) => name === 'status')?.value ?? 'off')
    write(json ? `${JSON.stringify({ url })}\n` : `${url}\n`)
    await browse(url)
  },
  events: ({ control, args, json, signal, write }) => {
    // after=0 replays the retained events first.
    const kinds = args.length === 0 ? '' : `&kind=${args.map(encodeURIComponent).join(',')}`
    const hear = (event: EventReport) =>
      write(`${json ? JSON.stringify(event) : eventText(event)}\n`)
    return control.events(`?after=0${kinds}`, hear, signal)
  },
  reload: runReload,
  promote: does('/promote', 'promoted', true),
  rollback: does<RollbackResult>('/rollback', ({ message }) => `${message}\n`, true),
  stop: does((job) => `/stop${onlyWord(job, 'now') ? '?graceful=no' : ''}`, 'stopped', true),
  upgrade: does('/upgrade', 'the new parent is up', true),
  resize: does((job) => `/resize?by=${word(job)}`, 'resized'),
  recycle: does('/kids/N/recycle', 'it will exit once its replacement is up'),
  kill: does('/kids/N/kill', 'killed'),
  signal: does((job) => `/kids/${numberIn(job)}/signal?name=${word(job, 1)}`, 'sent'),
  shed: does((job) => `/shed?listener=${word(job) || '0'}`, 'shed'),
  park: does('/park', 'parked'),
  resume: does('/resume', 'resumed', true),
  reopen: does('/reopen', 'reopened'),
  'log-level': does((job) => `/log-level?level=${word(job)}`, 'changed'),
}

function onlyWord({ args }: Job, allowed: string): boolean {
  const [given] = args
  if (given === undefined || given === allowed) return given === allowed
  throw new UsageError(`the only allowed argument is ${allowed}, not ${JSON.stringify(given)}`)
}

/** Runs a command. @throws UsageError, NoServerError, RefusedError */
export async function runNamed(name: string, job: Job): Promise<void> {
  checkCommand(name, job.args)
  if (job.json || changesNothing.has(name)) return runs[name](job)
  // Describe the server first, because the command may stop it.
  let suffix = ` (${await describeServer(job.control, name)})`
  const write = (text: string): void => {
    job.write(text.replace(/$/m, () => suffix))
    suffix = ''
  }
  await runs[name]({ ...job, write })
}

/** All other commands append the server that they changed to their first output line. */
const changesNothing: ReadonlySet<CommandName> = new Set([
  'status',
  'kids',
  'kid',
  'requests',
  'stack',
  'profile',
  'heap',
  'record',
  'listeners',
  'options',
  'open',
  'events',
])

async function describeServer(control: Control, command: CommandName): Promise<string> {
  try {
    const { name, url, pid } = await control.get<ServerReport>('/status')
    const process = `${command === 'upgrade' ? 'old pid' : 'pid'} ${pid}`
    return name || url ? `server ${name || url}, ${process}` : `server with ${process}`
  } catch (error) {
    // A server that cannot report its status may still accept the command.
    if (error instanceof RefusedError) return `server at ${control.path}`
    throw error
  }
}

/** Throws UsageError for an unknown command or too many arguments. */
export function checkCommand(name: string, args: readonly string[]): asserts name is CommandName {
  if (!Object.hasOwn(usages, name)) {
    throw new UsageError(`ctl has no command ${JSON.stringify(name)}: see preforkd ctl --help`)
  }
  const takes: string = usages[name as CommandName][0]
  if (takes.includes('...')) return
  const stray = args[takes.split(' ').filter(Boolean).length]
  if (stray === undefined) return
  throw new UsageError(
    `unexpected argument ${JSON.stringify(stray)}: ctl ${name} takes ${takes || 'no arguments'}`,
  )
}
