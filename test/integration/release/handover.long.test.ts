/**
 * Tests how a new parent reads the handover of an upgrade. This process acts as the old parent.
 */

import { fstatSync } from 'node:fs'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { close, openPipe } from '../../../src/system/descriptors.js'
import { closeListener, type Listener } from '../../../src/system/sockets/listeners.js'
import { openListener } from '../../../src/system/sockets/open-listener.js'
import { Client } from '../../support/clients/tcp.js'
import { handoverState } from '../../support/fakes/handover.js'
import { withTimeout } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

const listenerNameHandler = `export default (socket, kid) => {
  socket.on('error', () => {})
  socket.end(kid.listener.name)
}\n`

/** A handover, and the expected result. `at` is the address of the old parent's listener. */
interface Case {
  /** The new parent's `--listen` value, in which `PORT` stands for the listener's port. */
  readonly listen?: string
  readonly name?: string
  readonly env?: Readonly<Record<string, string>>
  readonly handover: (listener: Listener, at: string, inodes: readonly string[]) => object
  readonly answer?: string
  /** The listener's name, as the handler sees it. */
  readonly serves?: string
  readonly stderr?: string
  readonly code?: number
}

const laterReleaseError =
  'the running server is a later release, and this one cannot take over its listeners (handover version 3, not 2): stop it, then start this release'

const cases: Readonly<Record<string, Case>> = {
  'upgrade handover: one from a later release is rejected, and the old parent gets the reason': {
    handover: (_listener, _at, inodes) => ({ version: 3, inodes, estate: {} }),
    listen: '127.0.0.1:1',
    answer: laterReleaseError,
    stderr: `preforkd: ${laterReleaseError}\n`,
    code: 2,
  },
  'upgrade handover: the spelling of a listen address may change if the address stays the same': {
    handover: (listener, at, inodes) => ({ inodes, left: [{ key: at.slice(10), ...listener }] }),
    listen: 'web=127.0.0.1:PORT',
    serves: 'web',
  },
  'upgrade handover: PORT does not move an upgraded server': {
    handover: (listener, at, inodes) => ({ inodes, left: [{ key: at, ...listener }] }),
    name: 'web',
    env: { PORT: '1' },
    serves: 'web',
    stderr: 'ready: 1 kid on 127.0.0.1:PORT, pid',
  },
  'upgrade handover: one that names other files is rejected': {
    handover: (listener, at) => ({ inodes: ['1', '2'], left: [{ key: at, ...listener }] }),
    listen: '127.0.0.1:0',
    answer: '',
    code: 2,
    stderr: 'PREFORKD_BEQUEST is set, but not by preforkd: unset it',
  },
  'upgrade handover: kid numbers continue after those of the old parent, whose kids may still run':
    {
      handover: (listener, at, inodes) => ({
        inodes,
        left: [{ key: at, ...listener }],
        firstKid: 103,
      }),
      listen: '127.0.0.1:PORT',
      stderr: 'kid 103 leaves: reload',
    },
}

/** Does not wait for the end, because a new parent that is up keeps the descriptor open. */
async function readAnswer(fd: number): Promise<string> {
  for await (const chunk of new Socket({ fd })) return String(chunk)
  return ''
}

const defaults = { answer: 'up\n', serves: '127.0.0.1:PORT', stderr: 'ready: 1 kid on ', code: 0 }

for (const [title, testCase] of Object.entries(cases)) {
  const { name = '', answer, code, ...expected } = { ...defaults, ...testCase }
  test(title, async (t) => {
    const listener = await openListener({ kind: 'tcp', name, host: '127.0.0.1', port: 0 }, 8)
    const port = `${(listener.address as { port: number }).port}`
    const handler = join(t.testdir({ 'handler.mjs': listenerNameHandler }), 'handler.mjs')
    const { readFd, writeFd } = openPipe()
    const fds = [listener.fd, writeFd]
    const inodes = fds.map((fd) => String(fstatSync(fd, { bigint: true }).ino))
    const handoverJson = JSON.stringify({
      version: 2,
      ...handoverState,
      ...expected.handover(listener, `127.0.0.1:${port}`, inodes),
    })
    const args = ['--no-config', '--handler', handler, '--kids', '1']
    if (expected.listen !== undefined) args.push('--listen', expected.listen.replace('PORT', port))
    const newParent = new CliRun(t, args, {
      env: { ...expected.env, PREFORKD_BEQUEST: handoverJson },
      inherits: { 3: listener.fd, 4: writeFd },
    })
    close(writeFd)
    t.equal(await withTimeout(readAnswer(readFd), 'an answer'), answer)
    if (answer === 'up\n') {
      const { text } = await new Client(listener.address).outcome
      t.equal(text, expected.serves.replace('PORT', port))
      newParent.signal('SIGHUP')
      await newParent.logged(/^reloaded/)
      newParent.signal('SIGTERM')
    }
    t.equal(await newParent.end(t), code)
    t.match(newParent.stderr, expected.stderr.replaceAll('PORT', port))
    closeListener(listener)
  })
}
