/** How log lines look on a terminal. */

import { test } from 'tap'
import { prettyPrint } from '../../../../../src/features/monitoring/logs/pretty-print.js'

const time = new Date(2030, 0, 1, 9, 8, 7).getTime()

test('prettyPrint: the level shows as a color, or else as a word', async (t) => {
  for (const [line, colour, text, prefix] of [
    [{ level: 20, msg: 'a' }, 2, 'a', ''],
    [{ level: 30, msg: 'a on 10.0.0.1:80' }, 0, 'a on 10.0.0.1:80', ''],
    [{ level: 40, msg: 'a' }, 33, 'a', 'warning: '],
    [{ level: 50, msg: 'a', err: { stack: 'at b' } }, 31, 'a\n  at b', 'error: '],
    [{ level: 40, msg: 'a', kid: 3, stream: 'stderr' }, 33, 'kid 3 | a', ''],
    [{ level: 30, msg: 'a', event: 'kid.up' }, 0, 'a', ''],
    [
      { level: 30, msg: 'a', kid: 3, stream: 'stderr', event: 'preforkd.app.finished' },
      0,
      'kid 3 | a',
      '',
    ],
    [
      { level: 30, msg: 'a', kid: 3, stream: 'stdout', event: 'kid.up' },
      0,
      'kid 3 | a {"event":"kid.up"}',
      '',
    ],
  ] as const) {
    t.equal(prettyPrint({ time, ...line }, false), `09:08:07 ${prefix}${text}\n`)
    const coloured = `\x1b[2m09:08:07\x1b[0m \x1b[${colour}m${text}\x1b[0m\n`
    t.equal(prettyPrint({ time, ...line }, true), coloured)
  }
})

test('prettyPrint: the addresses of the ready line are links that a browser can open', async (t) => {
  const line = prettyPrint({ time, msg: 'ready: 2 kids on 0.0.0.0:80, [::1]:81' }, true)
  t.match(line, '\x1b]8;;http://localhost:80\x1b\\0.0.0.0:80\x1b]8;;\x1b\\')
  t.match(line, '\x1b]8;;http://[::1]:81\x1b\\[::1]:81\x1b]8;;\x1b\\')
})

test('prettyPrint: the ready line has no http:// link for raw TCP, SCGI or TLS', async (t) => {
  const http = { kind: 'handler', path: '/h.mjs', protocol: 'http' } as const
  for (const [options, hasLink] of [
    [{ serves: http }, true],
    [{ serves: { kind: 'app', path: '/app.js', args: [] } }, true],
    [{ serves: { kind: 'server', command: 'gunicorn' } }, true],
    [{ serves: { ...http, protocol: 'tcp' } }, false],
    [{ serves: { ...http, protocol: 'scgi' } }, false],
    [{ serves: { kind: 'program', command: 'cat' } }, false],
    [{ serves: { kind: 'kid', command: './kid' } }, false],
    [{ serves: http, listen: [{ kind: 'loopback', name: '80', port: 80, tls: true }] }, false],
  ] as const) {
    const line = prettyPrint({ time, msg: 'ready: 1 kid on 127.0.0.1:80' }, true, options)
    t.equal(line.includes('http://'), hasLink, JSON.stringify(options))
  }
})
