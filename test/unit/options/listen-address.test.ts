/** Tests parsing listen addresses, and the error messages. */

import t from 'tap'
import { UsageError } from '../../../src/common/errors.js'
import {
  formatListenAddress,
  parseListenAddress,
  resolveSocketPath,
} from '../../../src/options/listen-address.js'
import fc from '../../support/harness/fast-check.js'
import { usageErrorOf } from './usage-error.js'

const tcp = (name: string, host: string, port: number) => ({ kind: 'tcp', name, host, port })

t.test(
  'parseListenAddress: accepts every form, and uses the full address as the default name',
  async (t) => {
    for (const [text, address] of [
      ['8000', { kind: 'loopback', name: '8000', port: 8000 }],
      ['0', { kind: 'loopback', name: '0', port: 0 }],
      ['65535', { kind: 'loopback', name: '65535', port: 65_535 }],
      ['0.0.0.0:80', tcp('0.0.0.0:80', '0.0.0.0', 80)],
      ['localhost:80', tcp('localhost:80', 'localhost', 80)],
      ['my-host.example:80', tcp('my-host.example:80', 'my-host.example', 80)],
      ['[::1]:80', tcp('[::1]:80', '::1', 80)],
      ['[::]:80', tcp('[::]:80', '::', 80)],
      [':80', tcp('[::]:80', '::', 80)],
      ['*:80', tcp('[::]:80', '::', 80)],
      ['web=:80', tcp('web', '::', 80)],
      ['[::]:80?ipv6only=1', { ...tcp('[::]:80?ipv6only=1', '::', 80), ipv6Only: true }],
      ['0.0.0.0:443?tls', { ...tcp('0.0.0.0:443', '0.0.0.0', 443), tls: true }],
      ['web=443?tls=1', { kind: 'loopback', name: 'web', port: 443, tls: true }],
      [
        '[::]:443?ipv6only=1&tls',
        { ...tcp('[::]:443?ipv6only=1', '::', 443), ipv6Only: true, tls: true },
      ],
      [
        'unix:/x?tls&mode=0660',
        { kind: 'unix', name: 'unix:/x', path: '/x', mode: 0o660, tls: true },
      ],
      ['fd:3?tls', { kind: 'fd', name: 'fd:3', fd: 3, tls: true }],
      ['[fe80::1%eth0]:80', tcp('[fe80::1%eth0]:80', 'fe80::1%eth0', 80)],
      ['web=8000', { kind: 'loopback', name: 'web', port: 8000 }],
      ['web-1.a_b=[::1]:80', tcp('web-1.a_b', '::1', 80)],
      ['unix:/run/x', { kind: 'unix', name: 'unix:/run/x', path: '/run/x' }],
      ['unix:/a=b', { kind: 'unix', name: 'unix:/a=b', path: '/a=b' }],
      ['unix:/a b:c', { kind: 'unix', name: 'unix:/a b:c', path: '/a b:c' }],
      ['unix:/x?mode=0660', { kind: 'unix', name: 'unix:/x', path: '/x', mode: 0o660 }],
      ['api=unix:/x?mode=600', { kind: 'unix', name: 'api', path: '/x', mode: 0o600 }],
      ['unix:/x?user=me', { kind: 'unix', name: 'unix:/x', path: '/x', user: 'me' }],
      [
        'unix:/x?group=33&mode=0660&user=www-data',
        {
          kind: 'unix',
          name: 'unix:/x',
          path: '/x',
          group: '33',
          mode: 0o660,
          user: 'www-data',
        },
      ],
      ['fd:0', { kind: 'fd', name: 'fd:0', fd: 0 }],
      ['fd:3', { kind: 'fd', name: 'fd:3', fd: 3 }],
      ['fd://3', { kind: 'fd', name: 'fd:3', fd: 3 }],
      ['unix=fd:1048575', { kind: 'fd', name: 'unix', fd: 1_048_575 }],
      ['systemd', { kind: 'handed', name: 'systemd', wanted: 'all' }],
      ['web=systemd', { kind: 'handed', name: 'web', wanted: 'all' }],
      ['systemd:web', { kind: 'handed', name: 'systemd:web', wanted: { name: 'web' } }],
      ['systemd:all', { kind: 'handed', name: 'systemd:all', wanted: { name: 'all' } }],
      ['systemd:a=b', { kind: 'handed', name: 'systemd:a=b', wanted: { name: 'a=b' } }],
      ['web=systemd:[::1]:80', { kind: 'handed', name: 'web', wanted: { name: '[::1]:80' } }],
    ] as const) {
      t.strictSame(parseListenAddress(text), address, text)
    }
  },
)

const expectedForms = 'be 8000, HOST:8000, [::1]:8000, :8000 for all addresses, or unix:/PATH'

/** Each requirement in an error message, with the addresses that violate it. */
const invalidAddresses: Readonly<Record<string, readonly string[]>> = {
  [expectedForms]: [
    '',
    'foo',
    '[::]:80?ipv6only=0',
    '[::1]:80?ipv6only=1',
    '0.0.0.0:443&tls',
    '0.0.0.0:443?tls=0',
    'foo:',
    'foo:http',
    'foo:-1',
    '-1',
    '80 00',
    'a b:80',
    '-x:80',
    '**:80',
    'a:b:80',
    '1.2.3:80',
    '999.1.1.1:80',
    '1:80',
    'FD:3',
    'fd',
    'Systemd',
    'systemd ',
    '=8000',
    '1web=8000',
    'web=',
    'web=x=8000',
    'http://a:80',
    '8000\n',
    '[::1',
    '[::1]',
  ],
  'have a port from 0 to 65535': ['65536', 'localhost:99999'],
  'have an IPv6 address in the brackets': ['[foo]:80', '[127.0.0.1]:80'],
  'have its IPv6 address in brackets, as in [::1]:8000': ['::1:80'],
  'have the path of a socket file after unix:': [
    'unix:',
    'unix:x',
    'unix:/',
    'unix:/x/',
    'unix:/x\0',
  ],
  'have only mode=0660, user=NAME and group=NAME after ?, joined by &': [
    'unix:/x?',
    'unix:/x?mode=',
    'unix:/x?mode=0888',
    'unix:/x?mode=1777',
    'unix:/x?user=',
    'unix:/x?user=-me',
    'unix:/x?user=a b',
    `unix:/x?user=${'x'.repeat(65)}`,
    'unix:/x?user=a&user=b',
    'unix:/x?mode=0660&mode=0660',
    'unix:/x?mode=0660&',
    'unix:/x?owner=me',
  ],
  'have a file descriptor number after fd:, from 0 to 1048575': [
    'fd:',
    'fd:-1',
    'fd:x',
    'fd:3:localhost:8080',
    'fd:///3',
    'fd:1048576',
    'fd:99999999999',
  ],
  'have the name of a socket after systemd:': [
    'systemd:',
    'systemd:a\nb',
    `systemd:${'x'.repeat(256)}`,
  ],
}

t.test(
  'parseListenAddress: the error quotes an invalid address and states what was expected',
  async (t) => {
    for (const [requirement, texts] of Object.entries(invalidAddresses)) {
      for (const text of texts) {
        const message = usageErrorOf(() => parseListenAddress(text, '--listen'))
        t.equal(message, `--listen must ${requirement}, not ${JSON.stringify(text)}`)
      }
    }
    t.equal(
      usageErrorOf(() => parseListenAddress('foo')),
      `a listen address must ${expectedForms}, not "foo"`,
    )
  },
)

t.test('formatListenAddress: shows each NUL of an abstract Unix name as @', async (t) => {
  t.equal(formatListenAddress({ kind: 'unix', name: '', path: '\0a\0b' }), 'unix:@a@b')
})

t.test('parseListenAddress: any string is either parsed or rejected with UsageError', async () => {
  const piece = fc.constantFrom(
    'unix:',
    'fd:',
    'systemd',
    '/',
    '&user=',
    '?mode=',
    '[',
    ']',
    ':',
    '=',
    '8',
    '::1',
    'a',
    '.',
    ' ',
  )
  fc.assert(
    fc.property(
      fc.oneof(
        fc.string(),
        fc.array(piece).map((pieces) => pieces.join('')),
      ),
      (text) => {
        try {
          const address = parseListenAddress(text)
          // The formatted address must parse to the same address.
          const reparsedAddress = parseListenAddress(formatListenAddress(address))
          return formatListenAddress(reparsedAddress) === formatListenAddress(address)
        } catch (error) {
          return error instanceof UsageError
        }
      },
    ),
    { numRuns: 2_000 },
  )
})

t.test(
  'resolveSocketPath: makes the path of a socket absolute, and changes nothing else',
  async (t) => {
    for (const [text, expected] of [
      ['./x', 'unix:/srv/shop/x'],
      ['../x', 'unix:/srv/x'],
      ['/run/x', 'unix:/run/x'],
      ['tmp/x.sock', 'unix:/srv/shop/tmp/x.sock'],
      ['unix:x', 'unix:/srv/shop/x'],
      ['web=unix:./x.sock?mode=0660&tls', 'web=unix:/srv/shop/x.sock?mode=0660&tls'],
    ] as const) {
      t.equal(resolveSocketPath(text, '/srv/shop'), expected)
    }
    const otherAddresses = ['8000', 'x.sock:80', 'systemd:web.socket', 'fd://3', 'unix:/a/../x']
    const mistakes = ['localhost/80', '//host:80', 'unix:', './', 'unix:@x', '~/x.sock', 'unix:$X']
    for (const text of [...otherAddresses, ...mistakes])
      t.equal(resolveSocketPath(text, '/a'), text)
    t.throws(() => resolveSocketPath('./x', '/a?tls'), /must not contain \?/)
  },
)
