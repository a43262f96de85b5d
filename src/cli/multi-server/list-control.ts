/**
 * The control socket of a list's supervisor. Commands talk to each running server directly, and use
 * this socket for what no server can do, such as starting one.
 */

import { firstLineOfError, UsageError } from '../../common/errors.js'
import { type Acceptor, createAcceptor } from '../../features/admin/acceptor.js'
import { openDefaultSockets } from '../../features/admin/control-socket.js'
import { AdminHttpServer } from '../../features/admin/http-server.js'
import {
  type AdminRequest,
  HttpError,
  parseQueryChoice,
  parseVariables,
  type Routes,
} from '../../features/admin/route.js'
import type { Log } from '../../parent/reporting/log.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { ServerList } from './server-list.js'

const stallCheckIntervalMs = 1_000
/** How long clients may take to read their last responses after all servers have exited. */
const closeTimeoutMs = 500

/** Opens the socket where possible. Resolves to a function that closes it. */
export async function openListControl(list: ServerList, ownLog: Log): Promise<() => Promise<void>> {
  const log = ownLog.logger
  const httpServer = new AdminHttpServer(
    { log, options: { statusFull: 'off', statusHosts: [] } },
    { GET: { '/status': () => ({ body: list.report() }) }, POST: createListRoutes(list, ownLog) },
  )
  const acceptors: Acceptor[] = []
  const accept = (listener: Listener) => {
    const counts = { dropped: 0, refused: 0 }
    const acceptor = createAcceptor(
      listener,
      true,
      (each) => httpServer.serveClient(each, undefined),
      counts,
    )
    acceptors.push(acceptor)
    return acceptor
  }
  await openDefaultSockets('list', accept, log)
  const stallTimer = setInterval(() => {
    for (const acceptor of acceptors) acceptor.dropStalledClients()
  }, stallCheckIntervalMs).unref()
  return async () => {
    clearInterval(stallTimer)
    httpServer.end()
    for (const acceptor of acceptors) acceptor.close()
    await Promise.all(acceptors.map((acceptor) => acceptor.drain(closeTimeoutMs)))
  }
}

/** `name` is the server in the query: `/start?name=api`. */
type ListHandler = (name: string, request: AdminRequest) => unknown

function createListRoutes(list: ServerList, log: Log): Routes {
  const waitForStart = async (name: string) => {
    const server = list.get(name)
    const failure = await server.startFailure
    if (failure !== undefined) throw new UsageError(`the server ${failure}: its log has the cause`)
    return { pid: server.pid }
  }
  const handlers: Readonly<Record<string, ListHandler>> = {
    '/apply': () => {
      log.reopen()
      return list.applyConfiguration()
    },
    // These two respond when the server is up.
    '/start': async (name) => {
      const warnings = list.followDirectory()
      await list.start(name)
      return { ...(await waitForStart(name)), ...(warnings.length > 0 && { warnings }) }
    },
    '/wait': waitForStart,
    // Responds when the server has exited.
    '/stop': (name, { query }) => {
      const isGraceful = parseQueryChoice(query, 'graceful', ['yes', 'no'], 'yes') === 'yes'
      return list.get(name).stop(isGraceful ? undefined : 'SIGQUIT')
    },
    // For a server without a control socket. Only its log has the result.
    '/reload': (name) => list.get(name).signal('SIGHUP'),
    // With `stopped=no`, the variables are for the `/start` or `/apply` that follows.
    '/environment': (name, { body, query }) =>
      query.get('stopped') === 'no'
        ? list.proposeEnvironment(parseVariables(body), name)
        : list.updateEnvironment(parseVariables(body), name),
  }
  const toRoute = (handler: ListHandler) => async (request: AdminRequest) => {
    const { path, query, client } = request
    const name = query.get('name') ?? ''
    log.logger.debug(
      { event: 'supervisor.command_received' },
      `${path} ${name.slice(0, 80)}, by process ${client.pid} of user ${client.uid}`,
    )
    try {
      return { body: Object.assign({ ok: true }, await handler(name, request)) }
    } catch (error) {
      throw error instanceof UsageError ? new HttpError(409, firstLineOfError(error)) : error
    }
  }
  return Object.fromEntries(Object.entries(handlers).map(([path, each]) => [path, toRoute(each)]))
}
