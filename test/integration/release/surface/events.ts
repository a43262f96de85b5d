/** Lists the library's events and hooks, with the fields that they really carry at run time. */

import type { EventEmitter } from 'node:events'
import { connect, type Socket } from 'node:net'
import { fileURLToPath } from 'node:url'
import { createPreforker, type Hooks, type PreforkerEvents, type PreforkerOptions } from 'preforkd'
import type { Test } from 'tap'
import { DeployDirectory } from '../../../support/harness/deploy.js'
import { waitUntil } from '../../../support/harness/processes.js'
import { useRealTimeScale } from '../../../support/harness/time-scale.js'

const kidFile = fileURLToPath(new URL('event-kid.mjs', import.meta.url))

/** A new event does not compile until it has a row here. The value is the event's hook. */
const hookByEvent: Record<keyof PreforkerEvents, keyof Hooks | undefined> = {
  ready: 'onReady',
  slowStart: undefined,
  startFailed: undefined,
  spawn: 'onSpawn',
  idle: 'onIdle',
  order: undefined,
  accepted: undefined,
  done: undefined,
  cut: undefined,
  skip: undefined,
  kill: 'onKill',
  gone: 'onGone',
  crash: 'onCrash',
  health: 'onHealth',
  round: 'onRound',
  overload: 'onOverload',
  shed: undefined,
  lost: undefined,
  canary: undefined,
  reload: 'onReload',
  reloadFailed: undefined,
  stop: 'onStop',
  message: undefined,
}

/** Causes every event except `slowStart`. */
export async function listEvents(t: Test): Promise<string[]> {
  const [served, retried, unhealthy] = await Promise.all([
    serveAndReload(t),
    startUntil(t, 'startFailed', { kid: 'false', retryStart: 'on' }),
    startUntil(t, 'health', { kid: 'false', retryStart: 'on' }),
  ])
  return [...served, ...retried, ...unhealthy]
}

/** Takes 10 s. */
export function listSlowStartEvent(t: Test): Promise<string[]> {
  const directory = new DeployDirectory(t)
  directory.write('setInterval(() => {}, 1000)', 'app.js')
  return startUntil(t, 'slowStart', { app: directory.path('app.js') })
}

async function serveAndReload(t: Test): Promise<string[]> {
  const { server, options, lines, waitFor } = createRecordedServer(t, {
    kid: `exec '${process.execPath}' '${kidFile}'`,
    messages: 'on',
    shedAfter: '200ms',
    acceptTimeout: '1m',
  })
  await server.start()
  await waitFor('message')
  // On a busy machine, a client may be shed before the kid has had all its orders.
  const clients: Socket[] = []
  const addClient = () => {
    const { port } = server.addresses[0] as { port: number }
    if (clients.length < 1_000) clients.push(connect(port, '127.0.0.1').on('error', () => {}))
  }
  t.teardown(() => {
    for (const client of clients) client.destroy()
  })
  server.on('shed', addClient)
  addClient()
  await waitFor('order', 4)
  await Promise.all([waitFor('shed'), waitFor('overload')])
  server.off('shed', addClient)
  process.kill(server.status().kids[0]?.pid as number, 'SIGTERM')
  await Promise.all([waitFor('lost'), waitFor('idle', 2)])
  const reloaded = server.reload(options, { canary: '1m' })
  await waitFor('canary')
  await Promise.all([server.promote(), reloaded])
  await t.rejects(server.reload({ ...options, kid: 'false' }))
  await server.stop({ graceful: false })
  return [...lines]
}

/** Returns only the lines of this event and of its hook. */
async function startUntil(t: Test, event: keyof PreforkerEvents, options: PreforkerOptions) {
  const { server, lines, waitFor } = createRecordedServer(t, options)
  // The stop makes it reject.
  const started = server.start().catch(() => {})
  await waitFor(event)
  await Promise.allSettled([server.stop({ graceful: false }), started])
  const labels = [`event ${event}`, `hook ${hookByEvent[event]}`]
  return [...lines].filter((line) => labels.some((label) => line.startsWith(label)))
}

function createRecordedServer(t: Test, ownOptions: PreforkerOptions) {
  useRealTimeScale(t)
  const lines = new Set<string>()
  const record = (label: string) => (payload?: object) => {
    lines.add(label)
    for (const [field, value] of Object.entries(payload ?? {})) {
      // Programs compare `type` with a constant.
      lines.add(`${label}.${field}: ${field === 'type' ? `'${value}'` : typeOf(value)}`)
    }
  }
  const hooks = Object.values(hookByEvent).flatMap((hook) =>
    hook === undefined ? [] : [[hook, record(`hook ${hook}`)]],
  )
  const options: PreforkerOptions = {
    listen: '127.0.0.1:0',
    kids: 1,
    logLevel: 'silent',
    ...Object.fromEntries(hooks),
    ...ownOptions,
  }
  const server = createPreforker(options)
  t.teardown(() => server.stop({ graceful: false }).catch(() => {}))
  const emitter = server as EventEmitter
  const counts = new Map<string, number>()
  for (const name of Object.keys(hookByEvent)) {
    emitter.on(name, record(`event ${name}`))
    emitter.on(name, () => counts.set(name, (counts.get(name) ?? 0) + 1))
  }
  const waitFor = (name: keyof PreforkerEvents, count = 1) =>
    waitUntil(() => (counts.get(name) ?? 0) >= count, `the event ${name}`)
  return { server, options, lines, waitFor }
}

function typeOf(value: unknown): string {
  return Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value
}
