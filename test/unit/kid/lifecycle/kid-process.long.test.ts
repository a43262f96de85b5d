/** How a kid process reacts to commands and signals, drains, and shuts down. */

import { test } from 'tap'
import { STOPPED_LISTENING } from '../../../../src/protocol/statuses.js'
import { monotonicOffsetMs } from '../../../../src/system/event-loop.js'
import { policiesWith } from '../../../support/harness/policies.js'
import { type KidOptions, startKid } from './run-kid.js'
import type { ScriptContext } from './scripted-kid.js'

const beforeSignal = ['end']
const afterSignal = ['finish within 5000', 'teardown', 'exit hook', 'close']
const shutdown = [...beforeSignal, ...afterSignal]
const [stopping, interrupted, awaited, expedited] = [
  'terms 1000',
  'terms 0100',
  'terms 0010',
  'terms 0001',
]

test('kid commands: pressure, rebalance, closing, unpark and report each take effect', async (t) => {
  const kid = await startKid(t, {
    settings: { slots: 1 },
    script: ({ kid, handling, print, slotOf }) => {
      handling.handler = (socket, handle) => {
        const slot = slotOf(handle)
        socket.resume()
        slot?.parking.onUnpark(() => print('unpark'))
        handle.onPressure(() => {
          print(`${handle.waiting()} ${slot?.parking.isRebalancing} ${slot?.parking.isStopping}`)
        })
      }
      kid.handle.onPressure(
        () => kid.connections.openConnections.size === 0 && print(kid.handle.waiting()),
      )
    },
  })
  const client = await kid.connect()
  t.strictSame(await kid.ask('pressure'), ['false'], 'nobody waits for a kid with a free slot')
  t.strictSame(await kid.ask('accept 1 0 1\npressure'), ['accepted 1 1', 'false false false'])
  await kid.connect()
  t.strictSame(await kid.ask('rebalance\nclosing\npressure'), ['true true true'])
  t.strictSame(await kid.ask('unpark\nreport'), [
    'unpark',
    `client 1 127.0.0.1:${client.localPort}`,
    'reported 0',
  ])
})

test('kid drain: takes no more orders, and exits after its last connection', async (t) => {
  const kid = await startKid(t, {
    script: ({ kid, print }) => kid.handle.signal.addEventListener('abort', () => print('abort')),
  })
  const client = await kid.accept()
  await kid.connect()
  t.strictSame(await kid.ask(stopping), [])
  t.strictSame(await kid.ask('leave\nleave\naccept 2 0 1'), ['abort', 'accepted 2 0'])
  client.end()
  t.strictSame(await kid.exit(), { status: 0, lines: ['done 1 1', ...shutdown], stderr: '' })
})

test('kid drain: the kid reports its reason once, and passes it to detached connections', async (t) => {
  const script = ({ kid, handling, print }: ScriptContext) => {
    handling.handler = (socket, handle) => {
      const terminate = (reason: string) => {
        print(`terminate ${reason}`)
        handle.recycle()
        socket.destroy()
      }
      handle.detach(socket, { status: () => '', terminate })
    }
    kid.handle.onPressure(() => kid.handle.recycle())
    kid.connections.parking.onUnpark(() => kid.drainAfterServerClose())
  }
  for (const [trigger, ...expected] of [
    ['leave', 'terminate drain'],
    ['SIGTERM', 'leaving SIGTERM', 'terminate SIGTERM'],
    ['pressure', 'leaving recycle', 'terminate recycle'],
    ['unpark', `leaving ${STOPPED_LISTENING}`, 'terminate recycle'],
  ] as const) {
    const kid = await startKid(t, { script })
    await kid.accept()
    if (trigger === 'SIGTERM') kid.child.kill(trigger)
    else kid.send(trigger)
    t.strictSame((await kid.exit()).lines, [...expected, 'ended 1', ...shutdown], trigger)
  }
})

test('kid drain: a stop shortens the deadline, and never extends it', async (t) => {
  const script = ({ kid, print }: ScriptContext) =>
    kid.handle.onPressure(() => {
      // In units of 100 s, so that the speed of the machine does not matter.
      print(
        `${Math.round((kid.drain.deadlines.signal - performance.now()) / 100_000)} ${kid.drain.isStopping}`,
      )
    })
  for (const [leaveTimeout, before, after] of [
    [900_000, '9 false', '6 true'],
    [300_000, '3 false', '3 true'],
  ] as const) {
    const kid = await startKid(t, { script, settings: { leaveTimeout } })
    await kid.accept()
    t.strictSame(await kid.ask(`leave\npressure\n${stopping}\npressure`), [before, after])
  }
})

test("kid drain: the parent's deadline replaces the kid's own, before and during the drain", async (t) => {
  const script = ({ kid, print }: ScriptContext) =>
    kid.handle.onPressure(() =>
      print(Math.round((kid.drain.deadlines.signal - performance.now()) / 100_000)),
    )
  const deadlineIn = (ms: number) =>
    `terms 0000 ${Math.round(monotonicOffsetMs + performance.now() + ms)} ${ms}`
  for (const [commands, expected] of [
    [[deadlineIn(900_000), 'leave'], '9'],
    [[deadlineIn(100_000), 'leave'], '1'],
    [['leave', deadlineIn(900_000)], '9'],
    [[deadlineIn(900_000), 'leave', stopping], '9'],
  ] as const) {
    const kid = await startKid(t, { script, settings: { leaveTimeout: 300_000 } })
    await kid.accept()
    t.strictSame(await kid.ask(`${commands.join('\n')}\npressure`), [expected], `${commands}`)
  }
})

test('kid drain: raw connections delay an awaited or expedited exit only briefly', async (t) => {
  const script = ({ kid, print }: ScriptContext) =>
    kid.handle.onPressure(() => {
      const { raw, signal } = kid.drain.deadlines
      print(raw < signal ? 'brief' : 'full')
    })
  for (const terms of [awaited, expedited]) {
    const kid = await startKid(t, { script, settings: { leaveTimeout: 900_000 } })
    await kid.accept()
    t.strictSame(await kid.ask(`leave\npressure\n${terms}\npressure`), ['full', 'brief'], terms)
  }
})

test('kid exit: finished connections are reported even if the handler calls process.exit()', async (t) => {
  const kid = await startKid(t, {
    settings: { slots: 1 },
    script: ({ kid }) =>
      kid.handle.onPressure(() => {
        kid.connections.openConnections.first?.complete()
        process.exit(3)
      }),
  })
  await kid.accept()
  await kid.connect()
  kid.send('next 2 0 1\npressure')
  t.strictSame(await kid.exit(), { status: 3, lines: ['done 1 1', 'accepted 2 0'], stderr: '' })
})

test('kid shutdown: logs each step that fails, and continues', async (t) => {
  const kid = await startKid(t, {
    script: ({ kid, hooks, service }) => {
      const fail = () => Promise.reject(new Error('a bug'))
      Object.assign(service, { end: fail, pendingWork: () => ({ poll: fail }) })
      hooks.teardown = fail
      kid.beforeShutdownSignal = fail
      kid.handleDependencies.exitHooks.add(fail)
      process.on('SIGTERM', () => JSON.parse('a bug'))
    },
  })
  kid.send('leave')
  const { status, lines, stderr } = await kid.exit()
  t.strictSame([status, lines], [0, ['finish within 5000', 'exit hook', 'close']])
  t.strictSame(stderr.match(/(?<="msg":")[^"]+/g), [
    'could not shut down the node:cluster primary and its workers in order',
    'could not determine whether the app has pending work',
    'closing the app threw an error',
    'a listener for SIGTERM failed',
    'teardown failed',
    'an exit hook, such as the final report of metrics, threw an error',
  ])
})

/** How modules handle their signal, and the lines that they print before teardown. */
const signalCases: Record<string, [KidOptions, ...lines: string[]]> = {
  'teardown waits until the event loop is empty': [
    { script: ({ print }) => process.on('SIGTERM', (name) => setTimeout(print, 5, name)) },
    'SIGTERM',
  ],
  'a library that acts only as the sole listener can signal itself': [
    {
      script: ({ print }) => {
        const onSignal = () => {
          print(`listeners: ${process.listenerCount('SIGTERM')}`)
          process.off('SIGTERM', onSignal)
          print(`after removal: ${process.listenerCount('SIGTERM')}`)
          process.emit('SIGTERM')
          setImmediate(print, 'the second signal was lost')
        }
        process.on('SIGTERM', onSignal)
      },
    },
    'listeners: 1',
    'after removal: 1',
  ],
  'a second signal ends the wait for a listener that stays': [
    {
      script: ({ print }) => {
        process.on('SIGTERM', () => {})
        process.once('SIGTERM', () =>
          setImmediate(() => {
            print('again')
            process.emit('SIGTERM')
            setImmediate(print, 'the second signal was lost')
          }),
        )
      },
    },
    'again',
  ],
  'a listener that never finishes is given up': [
    {
      // The app is closed before the signal, and that step is given up too at the deadline.
      settings: { stopTimeout: 10_000, leaveTimeout: 1_000 },
      script: () => process.on('SIGTERM', () => setInterval(Date, 1_000)),
    },
  ],
  'without a listener, timers are not awaited': [
    {
      script: ({ kid, print }) =>
        kid.handle.signal.addEventListener('abort', () => setImmediate(print, 'late')),
    },
  ],
  'a program that was written for pm2 gets SIGINT': [
    {
      script: ({ kid, print }) => {
        kid.runsApp = true
        process.on('SIGINT', print)
      },
    },
    'SIGINT',
  ],
  'a program that listens for both signals gets SIGTERM': [
    {
      script: ({ kid, print }) => {
        kid.runsApp = true
        process.on('SIGINT', print).on('SIGTERM', print)
      },
    },
    'SIGTERM',
  ],
  'a handler module never gets SIGINT': [{ script: ({ print }) => process.on('SIGINT', print) }],
  'an async listener is awaited beyond its reserve': [
    {
      settings: { leaveTimeout: 2_000 },
      script: ({ print }) => {
        let finish = () => {}
        setInterval(() => finish(), 10)
        process.on('SIGTERM', async () => {
          const dueAt = performance.now() + 1_200
          await new Promise<void>((resolve) => {
            finish = () => performance.now() > dueAt && (resolve() as never)
          })
          print('done')
        })
      },
    },
    'done',
  ],
}

for (const [title, [options, ...expected]] of Object.entries(signalCases)) {
  test(`shutdown signal: ${title}`, async (t) => {
    const kid = await startKid(t, options)
    kid.send('leave')
    const { status, lines } = await kid.exit()
    t.strictSame([status, lines.slice(beforeSignal.length)], [0, [...expected, ...afterSignal]])
  })
}

test('shutdown signal: a background job gets it at once, without waiting for pending work', async (t) => {
  const kid = await startKid(t, {
    settings: { hasClients: false },
    script: ({ kid, service, print }) => {
      kid.runsApp = true
      Object.assign(service, { pendingWork: () => ({ poll: async () => print('poll') }) })
      process.on('SIGTERM', () => setTimeout(print, 30, 'job is done'))
    },
  })
  kid.send('leave')
  t.strictSame((await kid.exit()).lines, ['end', 'job is done', ...afterSignal])
})

test('shutdown signal: a real SIGTERM is not repeated, and its listener is awaited', async (t) => {
  const kid = await startKid(t, {
    script: ({ print }) => process.once('SIGTERM', () => setTimeout(print, 30, 'listener')),
  })
  kid.child.kill('SIGTERM')
  t.strictSame((await kid.exit()).lines, ['leaving SIGTERM', 'end', 'listener', ...afterSignal])
})

/** A program whose connections are idle, busy or detached, as CONNECTIONS says. */
function runProgram({ kid, handling, print }: ScriptContext): void {
  const { CONNECTIONS, HAS_NO_LISTENER } = process.env
  kid.runsApp = true
  if (CONNECTIONS === 'idle') kid.connections.sessionStreamOf = () => 'stream'
  handling.handler = (socket, handle) => {
    socket.resume()
    if (CONNECTIONS === 'detached') handle.detach(socket, { status: () => '', terminate() {} })
    if (HAS_NO_LISTENER) return
    process.once('SIGTERM', () => {
      print('SIGTERM')
      if (!process.env.LEAVES_OPEN) socket.destroy()
    })
  }
}

const programCases: Record<string, [KidOptions, string[]]> = {
  'an idle connection does not delay the signal': [
    { env: { CONNECTIONS: 'idle' } },
    ['end', 'SIGTERM', 'done 1 1'],
  ],
  'a stream that the listener leaves open is closed': [
    { env: { CONNECTIONS: 'idle', LEAVES_OPEN: '1' } },
    ['end', 'SIGTERM', 'done 1 1'],
  ],
  'a busy connection delays the signal until its time': [
    { settings: { leaveTimeout: 6_000 } },
    ['end', 'SIGTERM', 'done 1 1'],
  ],
  'a detached connection does not delay the signal': [
    { env: { CONNECTIONS: 'detached' } },
    ['end', 'SIGTERM', 'ended 1'],
  ],
  'without a listener, a detached connection is closed': [
    { env: { CONNECTIONS: 'detached', HAS_NO_LISTENER: '1' } },
    ['ended 1', 'end'],
  ],
}
for (const [title, [options, expected]] of Object.entries(programCases)) {
  test(`app drain: ${title}`, async (t) => {
    const kid = await startKid(t, { ...options, script: runProgram })
    await kid.accept()
    kid.send('leave')
    t.strictSame((await kid.exit()).lines, [...expected, ...afterSignal])
  })
}

test('app drain: its deadline moves while its queue shrinks', async (t) => {
  const kid = await startKid(t, {
    settings: { leaveTimeout: 80 },
    script: ({ kid, print }) => {
      let polls = 0
      kid.runsApp = true
      const get = () => (++polls <= 3 ? performance.now() : Number.NEGATIVE_INFINITY)
      Object.defineProperty(kid.loop.overload, 'queueShrankAt', { get })
      process.on('SIGTERM', () => print(`SIGTERM with an empty queue: ${polls > 3}`))
    },
  })
  await kid.accept()
  kid.send('leave')
  // With so short a timeout, the later steps may run out of time too.
  t.match((await kid.readUntil('SIGTERM')).pop(), /^SIGTERM with an empty queue: true/)
})

test('app drain: a cluster unit ends first, and then its detached connections are dropped', async (t) => {
  const kid = await startKid(t, {
    settings: {
      serves: { kind: 'app' } as never,
      policies: policiesWith({ app: 'a.js' }),
      maxDetached: 0,
    },
    script: ({ kid, handling, step }) => {
      kid.runsApp = true
      kid.beforeShutdownSignal = (hasHandler) => step(`unit ${hasHandler} ${kid.isInClusterUnit}`)()
      handling.handler = (socket, handle) =>
        handle.detach(socket, { status: () => '', terminate() {} })
    },
  })
  await kid.accept()
  kid.send('leave')
  t.strictSame((await kid.exit()).lines, ['unit false true', 'ended 1', ...shutdown])
})

test('maxDetached: always limits a handler, but an app only if the option was set explicitly', async (t) => {
  const script = ({ handling, print }: ScriptContext) => {
    handling.handler = (socket, handle) => {
      try {
        handle.detach(socket, { status: () => '', terminate() {} })
      } catch {
        print('refused')
      }
    }
  }
  for (const settings of [
    {},
    { serves: { kind: 'app' } as never, policies: policiesWith({ app: 'a.js', maxDetached: 0 }) },
  ]) {
    const kid = await startKid(t, { script, settings: { ...settings, maxDetached: 0 } })
    await kid.connect()
    t.strictSame(await kid.ask('accept 1 0 1'), ['accepted 1 1', 'refused'])
  }
})

/** Prints the signals that the kid sends, and detaches all connections but the first. */
function watchStop({ kid, handling, print }: ScriptContext): void {
  process.kill = (pid, signal) => print(`kill ${pid} ${signal}`) as never
  process.on('SIGTERM', print)
  const destroy = (name: string) => () => print(`destroy ${name}`) as never
  let count = 0
  handling.handler = (socket, handle) => {
    socket.destroy = destroy(`${++count}`)
    if (count > 1) handle.detach(socket, { status: () => '', terminate: print })
  }
  kid.handle.signal.addEventListener('abort', () => print('abort'))
}

test('quick stop: drops all connections, and runs only teardown and the exit hooks', async (t) => {
  const quickShutdown = ['finish within 500', 'teardown', 'exit hook', 'close quickly']
  const kid = await startKid(t, { script: watchStop })
  for (let i = 0; i < 3; i++) await kid.accept()
  await kid.ask(interrupted)
  kid.child.kill('SIGQUIT')
  const dropped = ['quit', 'quit', 'destroy 1', 'destroy 2', 'destroy 3']
  t.strictSame((await kid.exit()).lines, ['kill 0 SIGINT', 'abort', ...dropped, ...quickShutdown])
})

test('quick stop: does not wait for a teardown that hangs', async (t) => {
  const kid = await startKid(t, {
    script: ({ hooks }) => Object.assign(hooks, { teardown: () => new Promise(() => {}) }),
  })
  kid.child.kill('SIGQUIT')
  t.strictSame(await kid.exit(), { status: 0, lines: ['finish within 500'], stderr: '' })
})

test('stop by SIGINT: an exiting kid sends SIGINT to its process group, but a worker does not', async (t) => {
  for (const [command, settings, lastLine] of [
    [`${interrupted}\nleave`, {}, 'kill 0 SIGINT'],
    ['leave', {}, 'close'],
    [`${interrupted}\nleave`, { primaryPid: process.pid }, 'close'],
  ] as const) {
    const kid = await startKid(t, { script: watchStop, settings })
    kid.send(command)
    t.equal((await kid.exit()).lines.pop(), lastLine)
  }
})

test('cluster worker: keeps its process title, and leaves all signal handling to its app', async (t) => {
  const script = ({ kid, print }: ScriptContext) =>
    kid.handle.onPressure(() => {
      const counts = ['SIGTERM', 'SIGQUIT', 'SIGHUP'].map((name) => process.listenerCount(name))
      print(`${process.title.startsWith('preforkd: kid 2')} ${counts}`)
      kid.handle.shutdown()
    })
  const worker = await startKid(t, { script, settings: { primaryPid: process.pid } })
  t.strictSame(await worker.ask('pressure'), ['false 0,0,0', 'shutdown graceful'])
  const kid = await startKid(t, { script })
  t.strictSame(await kid.ask('pressure'), ['true 1,1,1', 'shutdown graceful'])
})
