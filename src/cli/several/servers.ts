/**
 * Runs several servers, one process each, until all have exited. Opens no client sockets and loads
 * no handlers.
 */

import { exitCodes, reasonOf } from '../../errors.js'
import { isHangUp } from '../../features/service/meaning.js'
import { takeKept } from '../../features/service/signals.js'
import { endsByUsr2 } from '../../features/service/supervisor.js'
import { Notify } from '../../features/service/system/notify.js'
import { Terminal } from '../../features/service/terminal.js'
import { logs } from '../../parent/news/log.js'
import { type ServerProcess, startServer } from './server-process.js'

/** Signals that stop all servers. */
const endings = ['SIGTERM', 'SIGINT', 'SIGQUIT'] as const
/** Signals that are only forwarded to each server. */
const passedOn = ['SIGUSR1', 'SIGUSR2', 'SIGTTIN', 'SIGTTOU', 'SIGWINCH'] as const

/**
 * Runs the named servers. `reread` reloads the names on each SIGHUP. Resolves when no server is
 * left, to 0 if all were stopped, or else to the exit code of the first failed server.
 */
export async function runServers(
  names: readonly string[],
  reread: () => Promise<readonly string[]>,
  argumentsOf: (name: string) => readonly string[],
): Promise<number> {
  process.title = `preforkd: ${names.length} servers`
  const log = logs.open({ logLevel: 'info' })
  const { logger } = log
  const notify = Notify.fromEnvironment(process.env, process.pid, (text) => logger.warn(text))
  notify?.keepWatch()
  const servers = new Map<string, ServerProcess>()
  let isReady = false
  let isEnding = false
  let finish: (code: number) => void = () => {}
  const over = new Promise<number>((resolve) => {
    finish = resolve
  })

  /** Runs after any server has changed state. */
  const look = () => {
    const all = [...servers.values()]
    notify?.status(all.map(({ name, state }) => `${name}: ${state}`).join(', '))
    // A server that fails to start must not delay readiness for the others.
    if (!isReady && !isEnding && all.every(({ isSettled }) => isSettled)) {
      isReady = true
      const named = (isUp: boolean) =>
        all.filter(({ state }) => (state === 'up') === isUp).map(({ name }) => name)
      const others = named(false)
      const rest = others.length === 0 ? '' : `; not up: ${others.join(', ')}`
      logger.info(`up: ${named(true).join(', ') || 'none'}${rest}`)
      notify?.ready()
    }
    if (!all.every(({ state }) => state === 'ended' || state === 'failed')) return
    const failed = all.find(({ code }) => code !== exitCodes.stopped)
    finish(failed?.code ?? exitCodes.stopped)
  }
  const start = (name: string) => {
    // Deferred, so that it first runs after all servers have been started.
    const changed = () => void setImmediate(look)
    servers.set(name, startServer(name, argumentsOf(name), logger, changed))
  }
  const end = (signal: NodeJS.Signals) => {
    isEnding = true
    notify?.stopping()
    for (const server of servers.values()) server.end(signal)
  }
  /**
   * Starts servers that were added to the file, stops those that were removed, and reloads the
   * others.
   */
  const reload = async () => {
    notify?.reloading()
    try {
      const wanted = await reread()
      if (isEnding) return
      for (const [name, server] of servers) {
        if (wanted.includes(name)) continue
        server.end()
        // Earlier failures of a removed server no longer affect the exit code.
        server.code = exitCodes.stopped
      }
      for (const name of wanted) {
        const server = servers.get(name)
        if (server === undefined) start(name)
        else server.signal('SIGHUP')
      }
    } catch (error) {
      logger.error(`no reload: ${reasonOf(error)}`)
    } finally {
      // Each server logs the result of its own reload.
      if (!isEnding) notify?.ready()
    }
  }

  const restart = endsByUsr2() ? 'SIGUSR2' : undefined
  for (const signal of endings) process.on(signal, () => end(signal))
  for (const signal of passedOn) {
    process.on(signal, () => {
      if (signal === restart) end('SIGTERM')
      else for (const server of servers.values()) server.signal(signal)
    })
  }
  const hangUp = () => {
    // The servers see the terminal hangup too and stop, so a reload must not restart them.
    if (isHangUp(terminal.heard())) end('SIGTERM')
    else void reload()
  }
  const terminal = new Terminal(hangUp)
  process.on('SIGHUP', hangUp)
  for (const name of names) start(name)
  // Replay the signals that arrived while the configuration file was loading.
  for (const signal of takeKept()) process.emit(signal, signal)
  const code = await over
  notify?.close()
  await log.close()
  return code
}
