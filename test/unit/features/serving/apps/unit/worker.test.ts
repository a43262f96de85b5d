/** A worker's messages to its primary, and how it disconnects and exits. */

import cluster from 'node:cluster'
import { EventEmitter } from 'node:events'
import { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Test, test } from 'tap'
import { internalMessageCmd } from '../../../../../../src/features/serving/apps/unit/kid/member.js'
import { UnitWorker } from '../../../../../../src/features/serving/apps/unit/kid/worker.js'
import { primaryPidEnvName } from '../../../../../../src/protocol/kid-settings.js'
import { waitUntil } from '../../../../../support/harness/processes.js'
import { restoreListeners, restoreProperties } from '../kid/restore-globals.js'

const processEvents: EventEmitter = process

/** Makes this process a worker with one server, which closes when `finishClose` is called. */
function becomeWorker(t: Test) {
  restoreProperties(t, process, ['send', 'connected', 'disconnect', 'execArgv'])
  restoreProperties(t, process.env, [primaryPidEnvName])
  restoreProperties(t, cluster, ['worker'])
  restoreListeners(t, process, 'internalMessage', 'disconnect')
  const calls: string[] = []
  const messages: { address?: object }[] = []
  const send = (message: { act: string; address?: object }) => [
    calls.push(message.act),
    messages.push(message),
  ]
  const disconnect = () => calls.push('disconnect')
  Object.assign(process, { send, disconnect, connected: true, execArgv: ['--import', 'ours'] })
  process.env[primaryPidEnvName] = '1'
  const clusterWorker = Object.assign(new EventEmitter(), {
    state: 'online',
    exitedAfterDisconnect: false,
  })
  Reflect.set(cluster, 'worker', clusterWorker)
  const listeners = [{ number: 0 }]
  const settings = { workerExecArgv: ['--own'], primaryPid: process.ppid }
  const kid = {
    startupInfo: { listeners: [...listeners], settings },
    handleDependencies: new AbortController(),
    loop: { commandWatcher: { ref: () => calls.push('ref'), unref: () => calls.push('unref') } },
    runExitHooks: () => nextTurn().then(() => calls.push('flushed')),
    drain: {
      waitUntil: (isDone: () => boolean) => waitUntil(isDone, 'the end of the step'),
      pollNow() {},
      onPrimarySignalled: () => calls.push('closes streams'),
    },
    beforeShutdownSignal: async (_hasHandler: boolean) => {},
  }
  const closeCallbacks: (() => void)[] = []
  const server = {
    close: (callback: () => void) => [calls.push('close'), closeCallbacks.push(callback)],
  }
  const worker = new UnitWorker(kid as never, listeners as never, () => [server as never])
  const finishClose = () => {
    for (const callback of closeCallbacks) callback()
    return nextTurn()
  }
  return { worker, clusterWorker, kid, calls, messages, finishClose }
}

test("UnitWorker: hides preforkd's flags, and serves only the listeners that its app listens on", async (t) => {
  const { worker, kid, calls } = becomeWorker(t)
  t.strictSame(
    [calls, process.execArgv, process.env[primaryPidEnvName]],
    [['attached'], ['--own'], undefined],
  )
  t.strictSame(Object.keys(kid.startupInfo.listeners), [])
  worker.onServersChanged(() => true)
  t.strictSame(Object.keys(kid.startupInfo.listeners), ['0'])
})

test("UnitWorker: reports a server's address as node:cluster does", async (t) => {
  const { worker, clusterWorker, messages } = becomeWorker(t)
  const report = (bound: unknown, request: object) => {
    worker.onListening({ address: () => bound } as never, request)
    return messages.pop()?.address
  }
  report({ port: 1 }, { options: { exclusive: true } })
  t.equal(clusterWorker.state, 'online')
  for (const [bound, request, expected] of [
    [{ port: 1 }, {}, { addressType: 4, address: null, port: 1 }],
    [{ port: 1 }, { host: '::1' }, { addressType: 6, address: '::1', port: 1 }],
    ['/a', { path: 'a' }, { addressType: -1, address: 'a', port: -1 }],
    [null, { fd: 3 }, { addressType: -1, address: undefined, port: -1, fd: 3 }],
  ] as const)
    t.strictSame(report(bound, request), { fd: undefined, ...expected })
  t.equal(clusterWorker.state, 'listening')
  Reflect.set(process, 'connected', false)
  messages.length = 0
  t.equal(report('/a', {}), undefined, 'nothing is sent to a dead primary')
})

test('UnitWorker: records the port of each TCP connection from the primary', async (t) => {
  const { worker, clusterWorker } = becomeWorker(t)
  const ports: number[] = []
  worker.onSentConnection((port) => ports.push(port))
  const tcpSocket = Object.defineProperty(new Socket(), 'localPort', { value: 80 })
  for (const handle of [undefined, { localPort: 1 }, new Socket(), tcpSocket])
    clusterWorker.emit('message', 'a', handle)
  t.strictSame(ports, [80])
})

type Setup = ReturnType<typeof becomeWorker>

const disconnects: [string, (setup: Setup) => unknown, string[]][] = [
  ['a graceful one waits for the servers', () => {}, ['close', 'closed', 'disconnect']],
  [
    'a draining worker does not wait',
    ({ kid }) => kid.handleDependencies.abort(),
    ['close', 'disconnect', 'closed'],
  ],
  [
    'a channel that has closed meanwhile is left alone',
    () => Reflect.set(process, 'connected', false),
    ['close', 'closed'],
  ],
  [
    'kill() closes no server',
    ({ clusterWorker }) => Reflect.set(clusterWorker, 'state', 'destroying'),
    ['disconnect', 'closed'],
  ],
  [
    "the program's own call closes no server",
    ({ clusterWorker }) => Reflect.set(clusterWorker, 'exitedAfterDisconnect', false),
    ['disconnect', 'closed'],
  ],
]

for (const [title, prepare, expected] of disconnects) {
  test(`UnitWorker on process.disconnect(): ${title}`, async (t) => {
    const setup = becomeWorker(t)
    setup.clusterWorker.exitedAfterDisconnect = true
    prepare(setup)
    process.disconnect?.()
    await nextTurn()
    setup.calls.push('closed')
    await setup.finishClose()
    t.strictSame(setup.calls, ['attached', ...expected])
  })
}

test('UnitWorker: after its drain, it waits until the primary asks it to exit', async (t) => {
  const { worker, kid, calls } = becomeWorker(t)
  void kid.beforeShutdownSignal(true).then(() => calls.push('may exit'))
  await waitUntil(() => calls.includes('drained'), 'the message')
  processEvents.emit('internalMessage', { cmd: internalMessageCmd, act: 'other' })
  processEvents.emit('internalMessage', { cmd: internalMessageCmd, act: 'signalled' })
  Reflect.set(process, 'connected', false)
  await nextTurn()
  t.strictSame(calls.splice(0), ['attached', 'flushed', 'drained', 'closes streams'])
  t.equal(worker.isExitRequested, false)
  processEvents.emit('internalMessage', { cmd: internalMessageCmd, act: 'end' })
  await waitUntil(() => calls.includes('may exit'), 'the end of the wait')
  t.strictSame(calls, ['ref', 'may exit'])
})
