/** The POST routes of the control socket. `npm run docs` puts their comments into admin.md. */

import { setImmediate } from 'node:timers/promises'
import { firstLineOfError } from '../../common/errors.js'
import { isFrozenUntilReload } from '../../core/pool/freeze.js'
import { getOptionDefinition, type LogLevel } from '../../options/registry.js'
import { type ReloadMode, validateReloadMode } from '../../parent/server/reload-mode.js'
import { findResizeRefusal } from '../../parent/server/resize-refusal.js'
import type { ServerView } from '../../parent/server/server-view.js'
import { outcomeOf } from '../../parent/server/states.js'
import type { AdminInputs } from './inputs.js'
import { captureStack, openInspector, sampleLeaks } from './inspector-routes.js'
import { findRequestingKid, respondOnceStarted, strictReloadRefusal } from './own-commands.js'
import type { DrainCuts } from './report/drain-cuts.js'
import {
  type AdminRequest,
  type AdminResponse,
  HttpError,
  kidNotFound,
  parseQueryChoice,
  parseVariables,
  type Routes,
  requireKid,
  type StreamResponse,
} from './route.js'

/** The signals that may be sent to a kid. See docs/reference/lifecycle.md for their effects. */
const allowedSignals = ['HUP', 'QUIT', 'ABRT', 'USR1', 'USR2', 'TERM', 'CONT', 'STOP'] as const

/** A POST handler. If it returns nothing, the response is `{ ok: true }`. */
type ControlHandler = (
  request: AdminRequest,
) => void | AdminResponse | Promise<void> | Promise<AdminResponse | StreamResponse>

/** `onChange` is called after each request. */
export function createControlRoutes(
  server: ServerView,
  inputs: AdminInputs,
  drainCuts: DrainCuts,
  onChange: () => void,
): Routes {
  // Prefer the service, which rereads the options and notifies the service manager.
  const reloadTarget = () => server.service ?? server
  const reloadWarnings = () => listWarnings(inputs.reloadWarnings(), server.service?.warnings())
  const respondToReload = (
    { query, client }: AdminRequest,
    reload: (mode: ReloadMode) => Promise<unknown>,
  ): Promise<AdminResponse> => {
    const mode = parseReloadMode(query)
    const kid = findRequestingKid(server, client)
    if (kid !== undefined && mode.strict) throw strictReloadRefusal(kid)
    const change = async (): Promise<AdminResponse> => {
      await respondConflictOnFailure(() => reload(mode))
      return { body: { ok: true, ...server.lastReload, warnings: reloadWarnings() } }
    }
    return kid === undefined ? change() : respondOnceStarted(server, kid, change)
  }
  const handlers: Readonly<Record<string, ControlHandler>> = {
    // Takes `?force=yes`, `?strict=yes` or `?canary=10m`. Responds when the reload has ended.
    '/reload': (request) =>
      respondToReload(
        request,
        (mode) => server.service?.reload(mode) ?? server.reload(undefined, mode),
      ),
    // Like `/reload`, with the variables of `--update-env` as a JSON object in the body.
    '/environment': (request) => {
      const { service } = server
      if (service === undefined)
        throw new HttpError(409, 'only a service can update its environment')
      const variables = parseVariables(request.body)
      return respondToReload(request, (mode) => service.reloadWithEnvironment(variables, mode))
    },
    // Starts a run of a scheduled job.
    '/run': () => respondConflictOnFailure(async () => inputs.runScheduledJobNow()),
    '/promote': () => respondConflictOnFailure(() => server.promote()),
    '/rollback': async () => ({
      body: { ok: true, ...(await respondConflictOnFailure(() => reloadTarget().rollback())) },
    }),
    // `?graceful=no` drops all connections. Responds when the server has stopped.
    '/stop': async ({ query }) => {
      const isGraceful = parseQueryChoice(query, 'graceful', ['yes', 'no'], 'yes') === 'yes'
      const startedAt = Date.now()
      const stopPromise = new Promise<void>((resolve) => server.once('stop', resolve))
      reloadTarget()
        .stop({ graceful: isGraceful })
        .catch(() => {})
      await stopPromise
      const { cuts } = drainCuts.report(startedAt)
      return { body: cuts.length === 0 ? { ok: true } : { ok: true, cuts } }
    },
    // Takes `?force=yes`, and `?node=PATH` to switch Node.js, with a body as for `/environment`.
    '/upgrade': ({ query, body, client }) => {
      const { service } = server
      if (service === undefined) throw new HttpError(409, 'only a service can be upgraded')
      const node = query.get('node')
      if (node !== null && !/^\/[^\0]+$/.test(node))
        throw new HttpError(400, 'node must be an absolute path')
      const update = node === null ? undefined : { node, variables: parseVariables(body || '{}') }
      const { force = false } = parseReloadMode(query)
      const change = async (): Promise<AdminResponse> => {
        await respondConflictOnFailure(() => service.upgradeWith(update, force))
        return { body: { ok: true, warnings: listWarnings(service.warnings()) } }
      }
      const kid = findRequestingKid(server, client)
      return kid === undefined ? change() : respondOnceStarted(server, kid, change)
    },
    '/park': () => {
      requireState(server, 'park')
      server.park()
    },
    '/resume': async () => {
      requireState(server, 'resume')
      await respondConflictOnFailure(() => server.reload())
    },
    // Takes `?by=1` or `?by=-1`.
    '/resize': ({ query }) => {
      const count = query.get('by') ?? ''
      if (/^[+-]?\d+$/.test(count) && Math.abs(Number(count)) !== 1) {
        const kids = /^[1-9]/.test(count) ? count : 'N'
        const hint = `preforkd ctl resize +1 or -1 changes kids by one, or only maxKids if the pool autoscales; for a fixed number, put kids: ${kids} in the configuration and type preforkd reload, or stop the server and start it with --kids ${kids}`
        throw new HttpError(400, `by must be 1 or +1 or -1, not "${count}": ${hint}`)
      }
      const deltaText = parseQueryChoice(query, 'by', ['1', '+1', '-1'])
      requireState(server, 'resize')
      const refusal = findResizeRefusal(server.options, server.parent?.state)
      if (refusal !== undefined) throw new HttpError(409, refusal)
      server.resize(deltaText === '-1' ? -1 : 1)
      const maxKids = server.parent?.state.settings.maxKids
      return { body: { ok: true, maxKids, fixed: server.options.fixed } }
    },
    '/kids/N/recycle': ({ kidNumber }) => {
      const parent = requireKid(server, kidNumber)
      if (isFrozenUntilReload(parent.state)) {
        throw new HttpError(409, 'the code on disk was rejected, and a replacement would load it')
      }
      parent.dispatch({ type: 'recycle', kid: kidNumber })
    },
    '/kids/N/kill': ({ kidNumber }) => requireKid(server, kidNumber).killKid(kidNumber),
    // Takes `?name=USR2`.
    '/kids/N/signal': ({ kidNumber, query }) => {
      const parent = requireKid(server, kidNumber)
      if (!parent.signalKid(kidNumber, `SIG${parseQueryChoice(query, 'name', allowedSignals)}`))
        throw kidNotFound(kidNumber)
    },
    '/kids/N/stack': (request) => captureStack(server, inputs.inspections, request),
    '/kids/N/inspector': (request) => openInspector(server, inputs.inspections, request),
    '/leaks': (request) => sampleLeaks(server, inputs, request), // Takes `?seconds=10`.
    '/kids/N/leaks': (request) => sampleLeaks(server, inputs, request),
    '/reopen': () => server.reopenLog(),
    // Takes `?level=debug`.
    '/log-level': ({ query }) => {
      try {
        server.log.level = getOptionDefinition('logLevel').kind.parse(
          query.get('level'),
          'level',
        ) as LogLevel
      } catch (error) {
        throw new HttpError(400, firstLineOfError(error))
      }
    },
    // Takes `?listener=0`.
    '/shed': async ({ query }) => {
      const listener = query.get('listener') ?? '0'
      const listenerCount = server.parent?.state.listeners.length ?? 0
      if (!/^\d{1,4}$/.test(listener) || Number(listener) >= listenerCount) {
        throw new HttpError(404, `there is no listener ${listener.slice(0, 20)}`)
      }
      requireState(server, 'shed')
      return { body: { ok: true, shed: await shedAllWaiting(server, Number(listener)) } }
    },
  }
  /** Wraps a handler to log each request with the client's pid and uid. */
  const withAuditLog = (handler: ControlHandler) => async (request: AdminRequest) => {
    const { pid, uid } = request.client
    const query = String(request.query).slice(0, 80)
    const url = `${request.path}${query && `?${query}`}`
    const by = pid === undefined ? 'an unidentified process' : `process ${pid} of user ${uid}`
    server.log.info(
      { event: 'admin.command_received', by: { uid, pid } },
      `admin command: ${url}, by ${by}`,
    )
    try {
      return (await handler(request)) ?? { body: { ok: true } }
    } finally {
      onChange()
    }
  }
  return Object.fromEntries(
    Object.entries(handlers).map(([path, handler]) => [path, withAuditLog(handler)]),
  )
}

/** Returns undefined if there are none, so that the response omits the key. */
function listWarnings(...lists: (readonly string[] | undefined)[]): string[] | undefined {
  const warnings = lists.flatMap((list) => list ?? [])
  return warnings.length === 0 ? undefined : warnings
}

function parseReloadMode(query: URLSearchParams): ReloadMode {
  const isSet = (name: string) => parseQueryChoice(query, name, ['yes', 'no'], 'no') === 'yes'
  const mode = {
    force: isSet('force'),
    strict: isSet('strict'),
    canary: query.get('canary') ?? undefined,
  }
  try {
    validateReloadMode(mode)
  } catch (error) {
    throw new HttpError(400, firstLineOfError(error))
  }
  return mode
}

/** Sheds as many connections as are waiting now. Connections that arrive meanwhile are kept. */
async function shedAllWaiting(server: ServerView, listener: number): Promise<number> {
  const { parent } = server
  const waitingCount = parent?.backlogLengths()[listener] ?? 0
  let shedCount = 0
  while (shedCount < waitingCount) {
    const count = parent?.shedConnections(listener) ?? 0
    if (count === 0) break
    shedCount += count
    await setImmediate()
  }
  return shedCount
}

/** @throws HttpError if the server refuses this command in its current state */
function requireState(
  { state, parent }: ServerView,
  command: 'park' | 'resume' | 'resize' | 'shed',
): void {
  // Scripts know the values of `status.phase`.
  const phase = parent?.state.phase ?? 'new'
  // A server that is starting, stopping or about to reload can be parked too.
  const outcome = outcomeOf(command, phase === 'parked' ? phase : state)
  if (parent !== undefined && outcome !== 'refuse') return
  const wanted = command === 'resume' ? 'parked' : 'running'
  throw new HttpError(409, `the server is not ${wanted}, but ${phase}`)
}

/** Awaits an operation, and turns its failure into a 409 with the reason. */
async function respondConflictOnFailure<T>(operation: () => Promise<T>): Promise<T> {
  try {
    return await operation()
  } catch (error) {
    throw error instanceof Error ? new HttpError(409, error.message) : error
  }
}
