/**
 * How the parent finds an inspector's address in a kid's output, and which of Node's messages reach
 * the log.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { KidInspector } from '../../../../../src/features/monitoring/stacks/inspection.js'
import { InspectorNotices } from '../../../../../src/features/monitoring/stacks/inspector-notices.js'

const uuid = '0123abcd-89ef-4567-89ab-0123456789ab'
const listeningNotice = (address: string) => `Debugger listening on ${address}\n`
const validAddress = `ws://127.0.0.1:40123/${uuid}`

/** Returns the address that is found in these chunks of output. */
function findAddress(...pieces: string[]): string | undefined {
  const notices = new InspectorNotices()
  let address: string | undefined
  notices.expectAddress((url) => {
    address = url
  })
  for (const piece of pieces) notices.scanStderr(Buffer.from(piece))
  return address
}

test('InspectorNotices: finds the address across chunks, and after an unterminated line', async (t) => {
  const text = `${'x'.repeat(5_000)}${listeningNotice(validAddress)}`
  for (const splitOffset of [1, 4_990, 5_010, 5_060, text.length - 1]) {
    t.equal(findAddress(text.slice(0, splitOffset), text.slice(splitOffset)), validAddress)
  }
})

test('InspectorNotices: accepts only a loopback address with a port and a UUID', async (t) => {
  const otherAddresses = [
    `ws://192.0.2.1:40123/${uuid}`,
    `ws://127.0.0.1.example:40123/${uuid}`,
    `wss://127.0.0.1:40123/${uuid}`,
    `ws://127.0.0.1:80/${uuid}`,
    `ws://127.0.0.1:40123/stop?${uuid}`,
    `ws://127.0.0.1:40123/${uuid}/../x`,
  ]
  for (const address of otherAddresses)
    t.equal(findAddress(listeningNotice(address)), undefined, address)
})

test('InspectorNotices: keeps app output and unexpected notices in the log', async (t) => {
  const notices = new InspectorNotices()
  t.equal(notices.stripMarkers(listeningNotice(validAddress)), listeningNotice(validAddress))
  notices.expectAddress(() => {})
  t.equal(notices.stripMarkers(`half a line${listeningNotice(validAddress).trim()}`), 'half a line')
  t.equal(notices.stripMarkers('For help, see: https://nodejs.org/en/docs/inspector'), '')
  t.equal(
    notices.stripMarkers('Debugger attached.'),
    'Debugger attached.',
    "a person's session is still logged",
  )
})

test('KidInspector: an exiting process does not wait for the parent to disconnect', async (t) => {
  // The parent normally opens a kid's inspector with a signal. Here it is open from the start.
  const code = 'process.stdin.once("data", () => process.exit(3))'
  const kid = spawn(process.execPath, ['--inspect=127.0.0.1:0', '-e', code])
  t.teardown(() => kid.kill('SIGKILL'))
  const notices = new InspectorNotices()
  // On a busy machine, Node.js needs longer to start than an inspector may take to open.
  await once(kid.stderr, 'readable')
  const signalIfHandled = () => {
    kid.stderr.on('data', (chunk) => notices.scanStderr(chunk))
    return true
  }
  const inspection = new KidInspector({ pid: kid.pid, signalIfHandled }, notices)
  const exit = once(kid, 'exit')
  const limit = 60_000
  const startedAt = performance.now()
  await inspection.withInspector(async (client) => {
    kid.stdin.write('end\n')
    await client.closed
  }, limit)
  t.strictSame(await exit, [3, null])
  t.ok(performance.now() - startedAt < limit, "it exited before the session's timeout")
})

test('InspectorNotices: hides only as many inspector messages from the log as preforkd caused', async (t) => {
  const notices = new InspectorNotices()
  notices.expectClient()
  notices.expectClient()
  const attached = 'Debugger attached.'
  const stripped = ['other', attached, attached, attached].map((line) => notices.stripMarkers(line))
  t.strictSame(stripped, ['other', '', '', attached])

  const foreign = new InspectorNotices()
  foreign.stripMarkers(listeningNotice(validAddress))
  t.equal(foreign.externallyOpenedAddress, '127.0.0.1:40123')
  foreign.stripMarkers(`Debugger ending on ${validAddress}`)
  t.equal(foreign.externallyOpenedAddress, undefined)
})

test('InspectorNotices: an inspector address is attributed to the process that was signaled last', async (t) => {
  const notices = new InspectorNotices()
  const [primary, worker] = [{}, {}]
  const receivers: string[] = []
  notices.expectAddress(() => receivers.push('replaced'), primary)
  notices.expectAddress(() => receivers.push('worker'), worker)
  notices.expectAddress(() => receivers.push('primary'), primary)
  notices.scanStderr(Buffer.from(listeningNotice(validAddress)))
  notices.scanStderr(Buffer.from('other output'))
  t.strictSame(receivers, ['primary'])
  for (let i = 0; i < 2; i++) notices.scanStderr(Buffer.from(listeningNotice(validAddress)))
  t.strictSame(receivers, ['primary', 'worker'])
})

test('InspectorNotices: "Waiting for the debugger" is reported once, and only during a session', async (t) => {
  const notices = new InspectorNotices()
  let calls = 0
  const printWaiting = () =>
    notices.scanStderr(Buffer.from('Waiting for the debugger to disconnect...'))
  notices.expectClient(() => calls++)
  notices.expectClient()
  printWaiting()
  printWaiting()
  notices.expectClient(() => calls++)
  notices.onClientDisconnected()
  printWaiting()
  t.equal(calls, 1)
})

test('InspectorNotices: inspectors open one after another, also after a failure', async (t) => {
  const notices = new InspectorNotices()
  const steps: string[] = []
  const first = notices.runExclusively(async () => {
    await nextTurn()
    steps.push('first')
    throw new Error('failed')
  })
  await Promise.allSettled([first, notices.runExclusively(async () => steps.push('second'))])
  t.strictSame(steps, ['first', 'second'])
})
