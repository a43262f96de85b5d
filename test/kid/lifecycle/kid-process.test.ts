/** How a kid process reacts to commands and signals, drains, and shuts down. */

import t from 'tap'
import { listenerTimeoutMs } from '../../../src/kid/lifecycle/shutdown-signal.js'
import { STOPPED_LISTENING } from '../../../src/protocol/statuses.js'
import { type KidOptions, startKid } from './run-kid.js'
import type { ScriptContext } from './scripted-kid.js'

const beforeSignal = ['finish within 5000', 'end', 'pending work']
const afterSignal = ['teardown', 'exit hook', 'close']
const shutdown = [...beforeSignal, ...afterSignal]

t.test('kid commands: each one reaches the handler or its connections', async (t) => {
  const kid = await startKid(t, {
    settings: { slots: 1 },
    script: ({ kid, handling, print, slotOf }) => {
      handling.handler = (socket, handle) => {
        const slot = slotOf(handle)
        socket.resume()
        slot?.onUnpark(() => print('unpark'))
        handle.onPressure(() => {
          print(`${handle.waiting()} ${slot?.takeRebalance?.()} ${slot?.shouldEnd}`)
        })
      }
      kid.handle.onPressure(() => kid.connections.sockets.size === 0 && print(kid.handle.waiting()))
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

t.test('kid drain: takes no more orders, and exits after its last connection', async (t) => {
  const kid = await startKid(t, {
    script: ({ kid, print }) => kid.handle.signal.addEventListener('abort', () => print('abort')),
  })
  const client = await kid.accept()
  await kid.connect()
  t.strictSame(await kid.ask('hurry'), [])
  t.strictSame(await kid.ask('leave\nleave\naccept 2 0 1'), ['abort', 'accepted 2 0'])
  client.end()
  t.strictSame(await kid.exit(), { status: 0, lines: ['done 1 1', ...shutdown], stderr: '' })
})

t.test(
  'kid drain: reports its own reason once, and passes it to detached connections',
  async (t) => {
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
      kid.connections.crowd.unparkListeners.add(() => kid.drainAfterServerClose())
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
  },
)

t.test('kid drain: hurry shortens the deadline, and never extends it', async (t) => {
  const script = ({ kid, print }: ScriptContext) =>
    kid.handle.onPressure(() => {
      // In units of 100 s, so that the speed of the machine does not matter.
      print(`${Math.round((kid.workDeadline - performance.now()) / 100_000)} ${kid.isStopping}`)
    })
  for (const [leaveTimeout, before, after] of [
    [900_000, '9 false', '6 true'],
    [300_000, '3 false', '3 true'],
  ] as const) {
    const kid = await startKid(t, { script, settings: { leaveTimeout } })
    await kid.accept()
    t.strictSame(await kid.ask('leave\npressure\nhurry\npressure'), [before, after])
  }
})

t.test('kid exit: reports finished connections even if the handler exits', async (t) => {
  const kid = await startKid(t, {
    settings: { slots: 1 },
    script: ({ kid }) =>
      kid.handle.onPressure(() => {
        kid.connections.sockets.first?.complete()
        process.exit(3)
      }),
  })
  await kid.accept()
  await kid.connect()
  kid.send('next 2 0 1\npressure')
  t.strictSame(await kid.exit(), { status: 3, lines: ['done 1 1', 'accepted 2 0'], stderr: '' })
})

t.test('kid shutdown: logs each step that fails, and continues', async (t) => {
  const kid = await startKid(t, {
    script: ({ kid, hooks, service }) => {
      const fail = () => Promise.reject(new Error('a bug'))
      Object.assign(service, { end: fail, finish: fail })
      hooks.teardown = fail
      kid.beforeEndSignal = fail
      kid.parts.exitHooks.add(fail)
      process.on('SIGTERM', () => JSON.parse('a bug'))
    },
  })
  kid.send('leave')
  const { status, lines, stderr } = await kid.exit()
  t.strictSame([status, lines], [0, ['finish within 5000', 'exit hook', 'close']])
  t.strictSame(stderr.match(/(?<="msg":")[^"]+/g), [
    'the end of the app failed',
    'the work of the program is not known',
    'the end of the unit failed',
    'a listener for SIGTERM failed',
    'teardown failed',
    'the last words failed',
  ])
})

t.test('listenerTimeoutMs: is half of stopTimeout, and at most 5 s', async (t) => {
  t.strictSame([1_000, 10_000, 60_000].map(listenerTimeoutMs), [500, 5_000, 5_000])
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
      settings: { stopTimeout: 20 },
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
        kid.runsProgram = true
        process.on('SIGINT', print)
      },
    },
    'SIGINT',
  ],
  'a program that listens for both signals gets SIGTERM': [
    {
      script: ({ kid, print }) => {
        kid.runsProgram = true
        process.on('SIGINT', print).on('SIGTERM', print)
      },
    },
    'SIGTERM',
  ],
  'a handler module never gets SIGINT': [{ script: ({ print }) => process.on('SIGINT', print) }],
  'a unit ends before its program is signalled': [
    {
      script: ({ kid, print, step }) => {
        kid.beforeEndSignal = (hasHandler) => step(`unit ${hasHandler}`)()
        process.on('SIGTERM', print)
      },
    },
    'unit true',
    'SIGTERM',
  ],
}

for (const [title, [options, ...expected]] of Object.entries(signalCases)) {
  t.test(`shutdown signal: ${title}`, async (t) => {
    const kid = await startKid(t, options)
    kid.send('leave')
    const { status, lines } = await kid.exit()
    t.strictSame([status, lines.slice(beforeSignal.length)], [0, [...expected, ...afterSignal]])
  })
}

t.test('shutdown signal: a job gets it at once, and has no time limit of its own', async (t) => {
  const kid = await startKid(t, {
    settings: { hasClients: false, stopTimeout: 2 },
    script: ({ print }) => process.on('SIGTERM', () => setTimeout(print, 30, 'job is done')),
  })
  kid.send('leave')
  t.strictSame((await kid.exit()).lines, ['finish within 1', 'end', 'job is done', ...afterSignal])
})

t.test('shutdown signal: a real SIGTERM is not repeated, and awaited only if needed', async (t) => {
  const script = ({ kid, hooks, print }: ScriptContext) => {
    if (process.env.IS_UNIT) kid.beforeEndSignal = async () => {}
    if (!process.env.HAS_NO_LISTENER) process.on('SIGTERM', () => print('listener'))
    const { teardown } = hooks
    let wasEmpty = false
    process.once('beforeExit', () => (wasEmpty = true))
    hooks.teardown = () => (wasEmpty ? print('awaited') : teardown())
  }
  const job = { hasClients: false }
  const table: [KidOptions, string[]][] = [
    [{}, ['listener', ...beforeSignal, 'teardown']],
    [{ env: { IS_UNIT: '1' } }, ['listener', ...beforeSignal, 'awaited']],
    [{ settings: job }, ['listener', 'finish within 5000', 'end', 'awaited']],
    [{ settings: job, env: { HAS_NO_LISTENER: '1' } }, [...beforeSignal, 'teardown']],
  ]
  for (const [options, expected] of table) {
    const kid = await startKid(t, { ...options, script })
    kid.child.kill('SIGTERM')
    t.strictSame((await kid.exit()).lines.slice(1, -2), expected, JSON.stringify(options))
  }
})

/** A program whose connections are idle, busy or detached, as CONNECTIONS says. */
function runProgram({ kid, handling, print }: ScriptContext): void {
  const { CONNECTIONS, HAS_NO_LISTENER } = process.env
  kid.runsProgram = true
  let polls = 0
  kid.connections.isStream = () => CONNECTIONS === 'idle' && ++polls > 1
  handling.handler = (socket, handle) => {
    socket.resume()
    if (CONNECTIONS === 'detached') handle.detach(socket, { status: () => '', terminate() {} })
    if (HAS_NO_LISTENER) return
    process.once('SIGTERM', () => {
      print(`SIGTERM after ${polls} polls`)
      socket.destroy()
    })
  }
}

t.test('program drain: is signalled to close its connections once no client waits', async (t) => {
  const table: [title: string, KidOptions, string[]][] = [
    [
      'idle',
      { env: { CONNECTIONS: 'idle' } },
      ['pending work', 'SIGTERM after 2 polls', 'done 1 1'],
    ],
    [
      'busy until the deadline',
      { settings: { leaveTimeout: 20 } },
      ['pending work', 'SIGTERM after 0 polls', 'done 1 1'],
    ],
    [
      'detached',
      { env: { CONNECTIONS: 'detached' } },
      ['pending work', 'SIGTERM after 0 polls', 'ended 1'],
    ],
    [
      'detached, without a listener',
      { env: { CONNECTIONS: 'detached', HAS_NO_LISTENER: '1' } },
      ['ended 1'],
    ],
  ]
  for (const [title, options, expected] of table) {
    const kid = await startKid(t, { ...options, script: runProgram })
    await kid.accept()
    kid.send('leave')
    t.strictSame(await kid.readUntil('finish'), [...expected, 'finish within 5000'], title)
    t.strictSame((await kid.exit()).lines.slice(-3), afterSignal)
  }
})

t.test('program drain: its deadline does not run while requests are queued', async (t) => {
  const kid = await startKid(t, {
    settings: { leaveTimeout: 20 },
    script: ({ kid, print }) => {
      let polls = 0
      kid.runsProgram = true
      Object.defineProperty(kid.loop.overload, 'hasQueue', { get: () => ++polls <= 2 })
      process.on('SIGTERM', () => print(`SIGTERM after ${polls} polls`))
    },
  })
  await kid.accept()
  kid.send('leave')
  t.strictSame(await kid.readUntil('SIGTERM'), ['pending work', 'SIGTERM after 3 polls'])
})

t.test(
  'program drain: a unit without a listener drops its detached connections last',
  async (t) => {
    const kid = await startKid(t, {
      settings: { serves: { kind: 'app' } as never, maxDetached: 0 },
      script: ({ kid, handling, step, print }) => {
        kid.runsProgram = true
        kid.beforeEndSignal = (hasHandler) => step(`unit ${hasHandler} ${kid.isInUnit}`)()
        kid.parts.exitHooks.add(() => print(`still a unit: ${kid.isInUnit}`))
        handling.handler = (socket, handle) =>
          handle.detach(socket, { status: () => '', terminate() {} })
      },
    })
    await kid.accept()
    kid.send('leave')
    t.strictSame(await kid.readUntil('ended'), ['pending work', 'unit false true', 'ended 1'])
    t.ok((await kid.exit()).lines.includes('still a unit: false'))
  },
)

t.test('maxDetached: limits a handler, and an app only if it was set', async (t) => {
  const script = ({ handling, print }: ScriptContext) => {
    handling.handler = (socket, handle) => {
      try {
        handle.detach(socket, { status: () => '', terminate() {} })
      } catch {
        print('refused')
      }
    }
  }
  for (const settings of [{}, { serves: { kind: 'app' } as never, given: ['maxDetached'] }]) {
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

t.test(
  'quick stop: drops all connections, and runs only teardown and the exit hooks',
  async (t) => {
    const quickShutdown = ['finish within 500', 'teardown', 'exit hook', 'close quickly']
    const kid = await startKid(t, { script: watchStop })
    for (let i = 0; i < 3; i++) await kid.accept()
    await kid.ask('interrupt')
    kid.child.kill('SIGQUIT')
    const dropped = ['quit', 'quit', 'destroy 1', 'destroy 2', 'destroy 3']
    t.strictSame((await kid.exit()).lines, ['kill 0 SIGINT', 'abort', ...dropped, ...quickShutdown])

    const oldKid = await startKid(t, { script: watchStop, settings: { sharesGroup: true } })
    oldKid.child.kill('SIGQUIT')
    t.strictSame((await oldKid.exit()).lines, ['abort', ...quickShutdown], "not the parent's group")
  },
)

t.test('quick stop: does not wait for a teardown that hangs', async (t) => {
  const kid = await startKid(t, {
    script: ({ hooks }) => Object.assign(hooks, { teardown: () => new Promise(() => {}) }),
  })
  kid.child.kill('SIGQUIT')
  t.strictSame(await kid.exit(), { status: 0, lines: ['finish within 500'], stderr: '' })
})

t.test(
  'interrupt: a kid forwards it to its process group last, but a worker does not',
  async (t) => {
    for (const [command, settings, lastLine] of [
      ['interrupt\nleave', {}, 'kill 0 SIGINT'],
      ['leave', {}, 'close'],
      ['interrupt\nleave', { primaryPid: process.pid }, 'close'],
    ] as const) {
      const kid = await startKid(t, { script: watchStop, settings })
      kid.send(command)
      t.equal((await kid.exit()).lines.pop(), lastLine)
    }
  },
)

t.test('worker: keeps its title, and leaves all signals to its program', async (t) => {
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
