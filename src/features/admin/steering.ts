/**
 * The admin routes that change something (POST), such as reload, stop and resize. Control socket
 * only. docs/steering.md describes each one.
 */

import { setImmediate } from 'node:timers/promises'
import { isFrozen } from '../../core/pool/freeze.js'
import { reasonOf } from '../../errors.js'
import { type LogLevel, rowOf } from '../../options/registry.js'
import type { Preforker } from '../../parent/server/preforker.js'
import { type ReloadMode, validateReloadMode } from '../../parent/server/reload-mode.js'
import { lend, stackOf } from './inspecting.js'
import {
  type Answer,
  type Asked,
  gone,
  oneOf,
  parentOf,
  Refusal,
  type Resources,
  type Stream,
} from './resource.js'

/** The signals that may be sent to a kid. See docs/operating.md for their effects. */
const signals = ['HUP', 'QUIT', 'ABRT', 'USR1', 'USR2', 'TERM', 'CONT', 'STOP'] as const

/** A POST handler. If it returns nothing, the response is `{ ok: true }`. */
type Act = (asked: Asked) => void | Answer | Promise<void> | Promise<Answer | Stream>

/** `onChange` is called after each request. */
export function steeringResources(server: Preforker, changed: () => void): Resources {
  // Prefer the service, which rereads the options and notifies the service manager.
  const steered = () => server.service ?? server
  const acts: Readonly<Record<string, Act>> = {
    // ?force=yes or ?canary=10m. Responds when the new kids have taken over.
    '/reload': async ({ query }) => {
      const mode = reloadModeOf(query)
      await made(() => server.service?.reload(mode) ?? server.reload(undefined, mode))
      const { generation, warnings } = server.unapplied ?? {}
      const applies = generation === server.parent?.state.generations.current
      return { body: { ok: true, ...(applies && { warnings }) } }
    },
    '/promote': () => made(() => server.promote()),
    '/rollback': async () => ({ body: { ok: true, ...(await made(() => steered().rollback())) } }),
    // ?graceful=no drops all connections. Responds when the server has stopped.
    '/stop': async ({ query }) => {
      const graceful = oneOf(query, 'graceful', ['yes', 'no'], 'yes') === 'yes'
      const stopped = new Promise<void>((resolve) => server.once('stop', resolve))
      steered()
        .stop({ graceful })
        .catch(() => {})
      await stopped
    },
    // Responds when the new parent is up.
    '/upgrade': () => {
      const { service } = server
      if (service === undefined) throw new Refusal(409, 'only a service can be upgraded')
      return made(() => service.upgrade())
    },
    '/park': () => {
      refuseUnless(server, 'running')
      server.park()
    },
    '/resume': () => {
      refuseUnless(server, 'parked')
      return made(() => server.reload())
    },
    '/resize': ({ query }) => {
      const by = oneOf(query, 'by', ['1', '+1', '-1'])
      refuseUnless(server, 'running')
      server.resize(by === '-1' ? -1 : 1)
      return { body: { ok: true, maxKids: server.parent?.state.settings.maxKids } }
    },
    '/kids/N/recycle': ({ number }) => {
      const parent = parentOf(server, number)
      if (isFrozen(parent.state)) {
        throw new Refusal(409, 'the code on disk was rejected, and a replacement would load it')
      }
      parent.tell({ type: 'recycle', kid: number })
    },
    '/kids/N/kill': ({ number }) => parentOf(server, number).kill(number),
    '/kids/N/signal': ({ number, query }) => {
      const parent = parentOf(server, number)
      if (!parent.signal(number, `SIG${oneOf(query, 'name', signals)}`)) throw gone(number)
    },
    '/kids/N/stack': (asked) => stackOf(server, asked),
    '/kids/N/inspector': (asked) => lend(server, asked),
    '/reopen': () => server.reopenLog(),
    '/log-level': ({ query }) => {
      try {
        server.log.level = rowOf('logLevel').kind.read(query.get('level'), 'level') as LogLevel
      } catch (error) {
        throw new Refusal(400, reasonOf(error))
      }
    },
    '/shed': async ({ query }) => {
      const listener = query.get('listener') ?? '0'
      const known = server.parent?.state.listeners.length ?? 0
      if (!/^\d{1,4}$/.test(listener) || Number(listener) >= known) {
        throw new Refusal(404, `there is no listener ${listener.slice(0, 20)}`)
      }
      refuseUnless(server, 'running')
      return { body: { ok: true, shed: await shedAll(server, Number(listener)) } }
    },
  }
  /** Wraps a handler to log each request with the client's pid and uid. */
  const logged = (act: Act) => async (asked: Asked) => {
    const { pid, uid } = asked.client
    const query = String(asked.query).slice(0, 80)
    const what = `${asked.path}${query && `?${query}`}`
    server.log.info({ by: { uid, pid } }, `steered: ${what}, by process ${pid} of user ${uid}`)
    try {
      return (await act(asked)) ?? { body: { ok: true } }
    } finally {
      changed()
    }
  }
  return Object.fromEntries(Object.entries(acts).map(([path, act]) => [path, logged(act)]))
}

function reloadModeOf(query: URLSearchParams): ReloadMode {
  const force = oneOf(query, 'force', ['yes', 'no'], 'no') === 'yes'
  const mode = { force, canary: query.get('canary') ?? undefined }
  try {
    validateReloadMode(mode)
  } catch (error) {
    throw new Refusal(400, reasonOf(error))
  }
  return mode
}

/** Sheds as many connections as are waiting now. Connections that arrive meanwhile are kept. */
async function shedAll(server: Preforker, listener: number): Promise<number> {
  const { parent } = server
  const waiting = parent?.depths()[listener] ?? 0
  let shed = 0
  while (shed < waiting) {
    const count = parent?.shed(listener) ?? 0
    if (count === 0) break
    shed += count
    await setImmediate()
  }
  return shed
}

function refuseUnless(server: Preforker, phase: 'running' | 'parked'): void {
  const now = server.parent?.state.phase ?? 'new'
  if (now !== phase) throw new Refusal(409, `the server is not ${phase}, but ${now}`)
}

/** Awaits an operation, and turns its failure into a 409 with the reason. */
async function made<T>(change: () => Promise<T>): Promise<T> {
  try {
    return await change()
  } catch (error) {
    throw error instanceof Error ? new Refusal(409, error.message) : error
  }
}
