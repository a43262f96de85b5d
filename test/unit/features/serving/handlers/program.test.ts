/** A program for each connection: how its end is logged, and how it is stopped. */

import { type Test, test } from 'tap'
import { attach } from '../../../../../src/features/serving/handlers/command/in-kids.js'
import type { KidService } from '../../../../../src/kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import { pollPeerState } from '../../../../../src/system/descriptors.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'
import { acceptConnection } from '../../../system/sockets.js'
import { createLoggingKid, recordEvents, withFakeClock } from './fakes.js'

/** Connects a client to a shell script, which runs when `start` is called. */
async function connect(t: Test, script: string, isDraining = false) {
  const settings = { serves: { kind: 'program', command: ['/bin/sh', '-c', script] } }
  const listenersBefore = process.listeners('exit')
  const feature = attach({ startupInfo: { settings } } as unknown as KidProcess)
  const service = (await feature.serve?.()) as KidService
  const onExit = process.listeners('exit').find((each) => !listenersBefore.includes(each))
  const exitKid = onExit as () => void
  process.off('exit', exitKid)
  t.teardown(exitKid)

  const { fd, theirs: client } = await acceptConnection(t)
  const signal = isDraining ? AbortSignal.abort() : new AbortController().signal
  const { kid, lines } = createLoggingKid({ signal })
  const { events, names } = recordEvents()
  const connection = service.serve(fd, kid)
  const name = `127.0.0.1:${client.localPort}`
  let output = ''
  client.on('data', (data) => (output += data))
  return {
    fd,
    client,
    name,
    connection,
    exitKid,
    teardown: async () => service.hooks?.teardown?.(kid),
    events: names,
    start: () => connection.start(events),
    waitForOutput: (text: string) => waitUntil(() => output.includes(text), `the output ${text}`),
    /** Waits until no process holds the socket any more. Returns the output and the log. */
    async result() {
      await waitUntil(() => client.closed && names.includes('closed'), 'the connection to close')
      t.strictSame(names, ['complete', 'closed'])
      return [output, ...lines.map((line) => line.replace(name, 'CLIENT'))]
    },
  }
}

test('inetd-style program: a failed exit is logged as a problem, but exit 0 and SIGPIPE are not', async (t) => {
  const ended = 'the program for CLIENT ended'
  const table = [
    ['printf $PROTO', 'TCP', `debug: ${ended}: exit status 0`],
    ['exit 3', '', `warn: ${ended}: exit status 3`],
    ['kill -PIPE $$', '', `debug: ${ended}: SIGPIPE`],
    ['kill -TERM $$', '', `warn: ${ended}: SIGTERM`],
    [
      'exit 127',
      '',
      'error: the program "/bin/sh -c exit 127" cannot be started for CLIENT: exit status 127, which means that the command was not found',
    ],
  ] as const
  for (const [command, ...expected] of table) {
    const program = await connect(t, command)
    program.start()
    t.equal(program.connection.client, program.name)
    t.strictSame(await program.result(), expected)
  }
})

test('inetd-style program: is not started for a client that has already gone', async (t) => {
  const program = await connect(t, 'exit 3')
  program.client.resetAndDestroy()
  await waitUntil(() => pollPeerState(program.fd) === 'gone', 'the reset')
  const world = new FakeWorld()
  program.start()
  withFakeClock(world, () => program.connection.destroy())
  t.strictSame(await program.result(), [''])
})

test('inetd-style program: a dropped connection ends its whole process group', async (t) => {
  const stubborn = "trap '' TERM; printf ready; read line"
  const table = [
    ['printf ready; read line', false, 0, 'warn', 'SIGTERM'],
    [stubborn, true, 500, 'info', 'SIGKILL'],
    [`exec 3<&0; (${stubborn} <&3) & wait`, false, 0, 'warn', 'SIGTERM'],
  ] as const
  for (const [command, isDraining, afterMs, level, signal] of table) {
    const program = await connect(t, command, isDraining)
    const world = new FakeWorld()
    program.start()
    await program.waitForOutput('ready')
    withFakeClock(world, () => [program.connection.destroy(), program.connection.destroy()])
    t.equal(world.timers.size, 1)
    world.advance(afterMs)
    await program.teardown()
    t.strictSame(program.events, ['complete', 'closed'], 'teardown waits for the program')
    t.strictSame(await program.result(), [
      'ready',
      `${level}: the program for CLIENT was ended with its connection: ${signal}`,
    ])
  }
})

test("inetd-style program: is killed when its kid exits, but a finished one's children survive", async (t) => {
  const running = await connect(t, 'printf ready; read line')
  running.start()
  await running.waitForOutput('ready')
  running.exitKid()
  t.strictSame(await running.result(), ['ready', 'warn: the program for CLIENT ended: SIGKILL'])

  const finished = await connect(t, 'exec 3<&0; (read line <&3; printf "$line") &')
  finished.start()
  await finished.teardown()
  finished.exitKid()
  finished.client.write('alive\n')
  t.equal((await finished.result())[0], 'alive')
})
