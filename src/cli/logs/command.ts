/**
 * `preforkd logs`: prints the last lines of one or more logs in order of time, and follows them.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { findProjectOrDirectory } from '../../features/admin/project.js'
import { ctlExitCodes, NoServerError } from '../ctl/client.js'
import type { ServerSelector } from '../ctl/discovery.js'
import { printNotice } from '../notices.js'
import { exitOnStdoutError } from '../output-errors.js'
import { createJournalCommand } from '../state/log-destination.js'
import { readServerRecords } from '../state/server-record.js'
import { appNameForDirectory } from '../state/state-directory.js'
import {
  formatAsJson,
  formatHumanReadable,
  isAboutOtherServer,
  type LogEntry,
  meetsMinLevel,
} from './entries.js'
import { type LogsRequest, parseLogsFlags } from './flags.js'
import { LogReader } from './log-reader.js'
import { mergeByTime } from './merge.js'
import { findRunningSources, isInProject, type LogSource, selectSources } from './sources.js'

/** Polling also works on network file systems, and needs no inotify watch. */
const pollIntervalMs = 200
/** How many polls pass between searches for servers that were added to a list. */
const pollsPerServerSearch = 5

/** One file, and a server that writes to it. Several may. */
interface OpenLog {
  readonly source: LogSource
  readonly reader: LogReader
}

interface EntryWithSource extends LogEntry {
  readonly source: LogSource
}

/**
 * Resolves to the exit code. With `--follow` it never does.
 * @throws PreforkdError
 */
export async function runLogs(argv: readonly string[], cwd: string): Promise<number> {
  const parsed = parseLogsFlags(argv, Date.now())
  exitOnStdoutError()
  if (typeof parsed === 'string') {
    process.stdout.write(parsed)
    return ctlExitCodes.done
  }
  const isAll = await selectsAllServers(parsed.selector)
  const request = isAll ? { ...parsed, selector: {} } : parsed
  const { selector } = request
  const ownProject = findProjectOrDirectory(cwd)
  const runningSources = await findRunningSources(selector)
  const findSources = () => {
    const isOneProcess = selector.pid !== undefined || selector.control !== undefined
    const records = isOneProcess ? [] : readServerRecords(process.env)
    return selectSources(
      [...runningSources, ...records],
      selector.name,
      isAll ? undefined : ownProject,
    )
  }
  const sources = findSources()
  if (sources.length === 0) throw createNotFoundError(selector)
  if (
    !isAll &&
    Object.keys(selector).length === 0 &&
    !sources.some((each) => isInProject(each, ownProject))
  ) {
    printNotice(`no server belongs to ${ownProject.path}, so these are the logs of all servers`)
  }
  const logs = new Map<string, OpenLog>()
  openNewLogs(logs, sources)
  const notes = sources.flatMap((source) => explainMissingLog(source, logs) ?? [])
  for (const note of new Set(notes)) printNotice(note)
  if (![...logs.values()].some(({ reader }) => reader.exists || request.follow)) {
    return ctlExitCodes.refused
  }
  await printExistingEntries([...logs.values()], sources, request)
  if (request.follow) await followLogs(logs, findSources, request)
  else if (isatty(1)) printNotice('add -f to follow the log')
  return ctlExitCodes.done
}

/** As in the other commands, a server with that name wins. */
async function selectsAllServers(selector: ServerSelector): Promise<boolean> {
  if (selector.name !== 'all' || Object.keys(selector).length > 1) return false
  const sources = [...(await findRunningSources(selector)), ...readServerRecords(process.env)]
  return !sources.some(({ name }) => name === 'all')
}

async function followLogs(
  logs: Map<string, OpenLog>,
  findSources: () => LogSource[],
  request: LogsRequest,
): Promise<never> {
  const laterRequest = { ...request, sinceEpochMs: Date.now(), maxLines: Infinity }
  let sources = findSources()
  for (let poll = 1; ; poll++) {
    await sleep(pollIntervalMs)
    if (poll % pollsPerServerSearch === 0) sources = findSources()
    await printExistingEntries(openNewLogs(logs, sources), sources, laterRequest)
    const newEntries = [...logs.values()].map(async function* ({ reader, source }) {
      for await (const entries of withSource(reader.readNewEntries(), source)) {
        yield entries.filter((entry) => matchesLogFilters(entry, request))
      }
    })
    await printEntries(mergeByTime(newEntries), sources, request, 0)
  }
}

/** Adds the files that are not open yet to `logs`, and returns them. */
function openNewLogs(logs: Map<string, OpenLog>, sources: readonly LogSource[]): OpenLog[] {
  return sources.flatMap((source) => {
    if (source.log.kind !== 'file' || logs.has(source.log.path)) return []
    const log = { source, reader: new LogReader(source.log.path, printNotice) }
    logs.set(source.log.path, log)
    return [log]
  })
}

async function printExistingEntries(
  logs: readonly OpenLog[],
  sources: readonly LogSource[],
  request: LogsRequest,
): Promise<void> {
  const { sinceEpochMs, maxLines } = request
  const query = {
    sinceEpochMs,
    minCount: maxLines,
    matchesFilters: (entry: LogEntry) => matchesLogFilters(entry, request),
  }
  const streams: AsyncGenerator<EntryWithSource[]>[] = []
  let totalCount = 0
  for (const { reader, source } of logs) {
    const { count, batches } = await reader.findExistingEntries(query)
    totalCount += count
    streams.push(withSource(batches, source))
  }
  await printEntries(mergeByTime(streams), sources, request, Math.max(0, totalCount - maxLines))
}

async function* withSource(
  batches: AsyncIterable<LogEntry[]> | Iterable<LogEntry[]>,
  source: LogSource,
): AsyncGenerator<EntryWithSource[]> {
  for await (const entries of batches) {
    yield entries.map(({ line, time, fields }) => ({ line, time, fields, source }))
  }
}

function matchesLogFilters(entry: LogEntry, request: LogsRequest): boolean {
  const { name } = request.selector
  if (!meetsMinLevel(entry, request.minLevel)) return false
  return name === undefined || !isAboutOtherServer(entry, name)
}

/** Prints all but the first `skipCount` entries, at the pace of the reader of stdout. */
async function printEntries(
  batches: AsyncIterable<EntryWithSource[]>,
  sources: readonly LogSource[],
  { json, selector }: LogsRequest,
  skipCount: number,
): Promise<void> {
  const hasColors = isatty(1) && !process.env.NO_COLOR
  const labels = new Set(sources.map(formatSourceLabel))
  const hasLabels = labels.size > 1 && selector.name === undefined
  const width = Math.max(...[...labels].map(({ length }) => length))
  const format = (entry: EntryWithSource) => {
    const { name, stream } = entry.fields ?? {}
    // In the output of a server without a name, `name` is the app's own field.
    const hasServerName =
      typeof name === 'string' && (entry.source.name !== '' || stream === undefined)
    const label = hasLabels
      ? (hasServerName ? name : formatSourceLabel(entry.source)).padEnd(width)
      : ''
    return formatHumanReadable(entry, { label, hasColors, hasServerName })
  }
  let leftToSkip = skipCount
  for await (const entries of batches) {
    const text = entries
      .slice(leftToSkip)
      .map(json ? formatAsJson : format)
      .join('')
    leftToSkip = Math.max(0, leftToSkip - entries.length)
    if (text !== '') await new Promise((resolve) => process.stdout.write(text, resolve))
  }
}

function formatSourceLabel({ name, isSupervisor, projects }: LogSource): string {
  return isSupervisor ? 'preforkd' : name || appNameForDirectory(projects[0]?.path ?? 'server')
}

/** Says where to look for a log that this command cannot read. */
function explainMissingLog(
  source: LogSource,
  logs: ReadonlyMap<string, OpenLog>,
): string | undefined {
  const { log, name, pid } = source
  const subject = name === '' ? 'the log' : `the log of ${name}`
  if (log.kind === 'file') {
    return logs.get(log.path)?.reader.exists ? undefined : `${subject} was deleted: ${log.path}`
  }
  if (log.kind === 'journal') {
    const command = createJournalCommand(log.unit, log.isUserUnit)
    return `the log goes to the systemd journal: run ${command}`
  }
  const stream = `${subject} goes to standard ${log.fd === 1 ? 'output' : 'error'} of pid ${pid}`
  const remedy = 'or start the server with --daemon or --log-file'
  if (log.target === '/dev/null') return `${stream}, which is /dev/null: redirect it, ${remedy}`
  return /^\/dev\/(pts|tty)/.test(log.target)
    ? `${stream}: see the terminal ${log.target}, ${remedy}`
    : `${stream}: ask the program that started it (docker logs, kubectl logs), ${remedy}`
}

function createNotFoundError({ name, pid }: ServerSelector): NoServerError {
  if (pid !== undefined) return new NoServerError(`no server with pid ${pid} was found`)
  const server = name === undefined ? 'no server' : `no server with the name ${name}`
  return new NoServerError(
    `${server} is running or has left a log: without --daemon or --log-file, the log goes only to standard error`,
  )
}
