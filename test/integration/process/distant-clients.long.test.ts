/** Clients with a long round trip, simulated with network namespaces. Needs root. */

import { spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import { type Test, test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { distantLinkSkipReason, openDistantLink } from '../../support/harness/distant-link.js'
import { findProgram, skipIfMissing } from '../../support/harness/peers.js'
import { withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { fixture } from '../../support/harness/test-server.js'

const skip = distantLinkSkipReason() || skipIfMissing('setpriv')

async function createNetworks(t: Test, roundTripMs: number) {
  const link = await openDistantLink(roundTripMs)
  t.teardown(link.close)
  return link
}

const node = process.execPath

test('keep-alive: a local client gets a longer timeout than a remote one', {
  skip: skip || (!hasFacility('tcpInfo') && 'needs TCP_INFO'),
}, async (t) => {
  const { near, far, close } = await createNetworks(t, 20)
  const args = ['--handler', fixture('apps/whence.js'), '--protocol', 'http', '--kids', '1']
  const run = new CliRun(t, [...args, '--listen', '0.0.0.0:8000', '--control', 'off'], {
    node: findProgram('nsenter') as string,
    flags: [...near, node],
  })
  await run.ready()
  const script = `fetch('http://192.0.2.1:8000/').then((r) => console.log(r.headers.get('keep-alive')))`
  const headers = [near, far].map((at) => {
    const { stdout } = spawnSync('nsenter', [...at, node, '-e', script], { encoding: 'utf8' })
    return stdout.trim()
  })
  t.strictSame(headers, ['timeout=950', 'timeout=5'])
  await run.stop(t)
  await close()
})

/**
 * Recent kernels deny a socket filter to such a server, so it keeps new clients out in another way.
 */
const unprivilegedPrefix = ['setpriv', '--bounding-set=-net_admin,-net_raw', '--inh-caps=-all']

for (const [host, who, wrapper] of [
  ['0.0.0.0', 'as root', []],
  ['[::]', 'as root', []],
  ['0.0.0.0', 'without CAP_NET_ADMIN', unprivilegedPrefix],
  ['[::]', 'without CAP_NET_ADMIN', unprivilegedPrefix],
] as const) {
  test(`stop: on ${host} ${who}, no remote client is reset`, {
    skip: skip || (!hasFacility('socketFilter') && 'needs socket filters'),
  }, async (t) => {
    const { near, far, close } = await createNetworks(t, 200)
    const handler = ['--handler', fixture('handlers/waits-for-words.js'), '--kids', '2']
    // Avoid a backlog, whose draining would give the handshakes enough time anyway.
    handler.push('--slots', '100')
    const args = [...handler, '--listen', `${host}:8000`, '--control', 'off']
    const run = new CliRun(t, args, {
      node: findProgram('nsenter') as string,
      flags: [...near, ...wrapper, node],
    })
    await run.ready()
    const visitors = spawn('nsenter', [...far, node, fixture('visitors.mjs'), '8000', '192.0.2.1'])
    t.teardown(() => visitors.kill('SIGKILL'))
    const lines = createInterface(visitors.stdout)[Symbol.asyncIterator]()
    await withTimeout(lines.next(), 'clients to be answered', 60_000)
    await run.stop(t)
    const { value } = await withTimeout(lines.next(), 'the last clients', 60_000)
    t.strictSame(Object.keys(JSON.parse(value)).sort(), ['answered', 'not connected, ECONNREFUSED'])
    await close()
  })
}
