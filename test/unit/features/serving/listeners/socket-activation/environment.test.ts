/** The socket activation variables: what is parsed, what is ignored, and the text of each error. */

import t from 'tap'
import { UsageError } from '../../../../../../src/common/errors.js'
import {
  parseInheritedSockets,
  takeInheritedSockets,
} from '../../../../../../src/features/serving/listeners/socket-activation/environment.js'
import fc from '../../../../../support/harness/fast-check.js'
import { usageErrorOf } from '../../../../options/usage-error.js'

const pid = 4711
const ownListenPid = { LISTEN_PID: '4711' }

const systemdSocket = (fd: number, name = '') => ({ fd, name, declaredBy: 'LISTEN_FDS' })
const upstartSocket = (fd: number) => ({ fd, name: '', declaredBy: 'UPSTART_FDS' })
const starterSocket = (fd: number, name: string) => ({
  fd,
  name,
  declaredBy: 'SERVER_STARTER_PORT',
})

t.test(
  'parseInheritedSockets: reads systemd, upstart and Server::Starter variables, in that order',
  async (t) => {
    for (const [env, sockets] of [
      [{}, []],
      [{ ...ownListenPid, LISTEN_FDS: '0' }, []],
      [{ ...ownListenPid, LISTEN_FDS: '0', LISTEN_FDNAMES: '' }, []],
      [{ ...ownListenPid, LISTEN_FDS: '1' }, [systemdSocket(3)]],
      [
        { ...ownListenPid, LISTEN_FDS: '2', LISTEN_FDNAMES: 'web:api' },
        [systemdSocket(3, 'web'), systemdSocket(4, 'api')],
      ],
      [
        { ...ownListenPid, LISTEN_FDS: '3', LISTEN_FDNAMES: 'web:web:unknown' },
        [systemdSocket(3, 'web'), systemdSocket(4, 'web'), systemdSocket(5)],
      ],
      [
        { ...ownListenPid, LISTEN_FDS: '2', LISTEN_FDNAMES: ':a b' },
        [systemdSocket(3), systemdSocket(4, 'a b')],
      ],
      [{ UPSTART_FDS: '' }, []],
      [{ UPSTART_FDS: '0' }, [upstartSocket(0)]],
      [{ UPSTART_FDS: '3 5  4 ' }, [upstartSocket(3), upstartSocket(5), upstartSocket(4)]],
      [{ SERVER_STARTER_PORT: '' }, []],
      [{ SERVER_STARTER_PORT: '8000=3' }, [starterSocket(3, '8000')]],
      [
        { SERVER_STARTER_PORT: '127.0.0.1:80=4;[::1]:80=5;/tmp/a=b.sock=6;' },
        [
          starterSocket(4, '127.0.0.1:80'),
          starterSocket(5, '[::1]:80'),
          starterSocket(6, '/tmp/a=b.sock'),
        ],
      ],
      [
        { ...ownListenPid, LISTEN_FDS: '1', UPSTART_FDS: '9', SERVER_STARTER_PORT: '80=7' },
        [systemdSocket(3), upstartSocket(9), starterSocket(7, '80')],
      ],
    ] as const) {
      t.strictSame(parseInheritedSockets(env, pid), sockets, JSON.stringify(env))
    }
    t.equal(parseInheritedSockets({ ...ownListenPid, LISTEN_FDS: '1024' }, pid).length, 1024)
  },
)

t.test(
  'parseInheritedSockets: ignores variables meant for another process, even invalid ones',
  async (t) => {
    for (const env of [
      { LISTEN_FDS: '1' },
      { LISTEN_FDS: 'abc' },
      { LISTEN_PID: '1', LISTEN_FDS: '1' },
      { LISTEN_PID: '1', LISTEN_FDS: 'abc', LISTEN_FDNAMES: 'a:b' },
      { ...ownListenPid },
      { ...ownListenPid, LISTEN_FDNAMES: 'a' },
    ]) {
      t.strictSame(parseInheritedSockets(env, pid), [], JSON.stringify(env))
    }
  },
)

const errorFor = (env: Record<string, string>) =>
  usageErrorOf(() => parseInheritedSockets(env, pid))

t.test(
  'parseInheritedSockets: a malformed value gets an error with the variable and the value',
  async (t) => {
    const assertMust = (name: string, requirement: string, texts: string[], LISTEN_FDS = '1') => {
      for (const text of texts) {
        const message = errorFor({ ...ownListenPid, LISTEN_FDS, [name]: text })
        t.equal(message, `${name} must ${requirement}, not ${JSON.stringify(text)}`)
      }
    }
    const counts = ['-1', 'abc', '1e9', '', ' 1', '1025', '0x1', '99999999999']
    assertMust('LISTEN_FDS', 'be a number from 0 to 1024', counts)
    assertMust('LISTEN_PID', 'be a process ID', ['abc', '', '-1', '47 11', '12345678901'])
    assertMust(
      'LISTEN_FDNAMES',
      'have as many names as LISTEN_FDS has sockets, 2',
      ['a', 'a:b:c', ''],
      '2',
    )
    assertMust('LISTEN_FDNAMES', 'have printable ASCII names of at most 255 characters', ['a\n'])
    const fds = ['x', '3,4', '3 -1', '1048576', '3\n']
    assertMust('UPSTART_FDS', 'have descriptors from 0 to 1048575, separated by spaces', fds)
    const pairs = ['80', '80=', '=3', '80=x', '80=-1', '80=1048576', '80=3;x', '80=3\n']
    const formatMessage = 'have ADDRESS=DESCRIPTOR for each socket, separated by semicolons'
    assertMust('SERVER_STARTER_PORT', formatMessage, pairs)
    const duplicateMessage = 'pass each socket only once'
    t.equal(
      errorFor({ UPSTART_FDS: '3 3' }),
      `descriptor 3 is listed twice in UPSTART_FDS: ${duplicateMessage}`,
    )
    const conflictError = errorFor({ ...ownListenPid, LISTEN_FDS: '1', UPSTART_FDS: '3' })
    t.equal(
      conflictError,
      `descriptor 3 is listed both in LISTEN_FDS and in UPSTART_FDS: ${duplicateMessage}`,
    )
    for (const [name, text, pattern] of [
      ['LISTEN_FDNAMES', 'x'.repeat(256), /^LISTEN_FDNAMES must have printable ASCII names /],
      ['UPSTART_FDS', '3 '.repeat(1025), /^UPSTART_FDS must have at most 1024 sockets, not "3 3/],
      ['SERVER_STARTER_PORT', 'x'.repeat(400_000), /^SERVER_STARTER_PORT must have at most \d+ /],
    ] as const) {
      const message = errorFor({ ...ownListenPid, LISTEN_FDS: '1', [name]: text })
      t.match(message, pattern)
      t.ok(message.length <= 250, 'the value is truncated')
    }
  },
)

t.test(
  'parseInheritedSockets: any input is either parsed or rejected with a UsageError',
  async () => {
    const text = fc.oneof(
      fc.string(),
      fc.array(fc.constantFrom('3', '=', ';', ':', ' ', '-', 'a', '9')).map((all) => all.join('')),
    )
    const optionalKeys = { requiredKeys: [] }
    const record = fc.record(
      { LISTEN_FDS: text, LISTEN_FDNAMES: text, UPSTART_FDS: text, SERVER_STARTER_PORT: text },
      optionalKeys,
    )
    fc.assert(
      fc.property(record, (env) => {
        try {
          return parseInheritedSockets({ ...ownListenPid, ...env }, pid).every(({ fd }) =>
            Number.isInteger(fd),
          )
        } catch (error) {
          return error instanceof UsageError
        }
      }),
      { numRuns: 2_000 },
    )
  },
)

t.test(
  'takeInheritedSockets: deletes the variables, even if invalid or meant for another process',
  async (t) => {
    const otherVariables = { PATH: '/bin', LISTEN: 'x' }
    const activationVariables = {
      LISTEN_FDS: '1',
      LISTEN_PIDFDID: '5',
      LISTEN_FDNAMES: 'a',
      UPSTART_FDS: '7',
      SERVER_STARTER_PORT: '80=8',
    }
    for (const [LISTEN_PID, count] of [
      [String(process.pid), 3],
      ['1', 2],
    ] as const) {
      const env: NodeJS.ProcessEnv = { ...otherVariables, ...activationVariables, LISTEN_PID }
      t.equal(takeInheritedSockets(env).length, count)
      t.strictSame(env, otherVariables)
    }
    const env: NodeJS.ProcessEnv = { ...otherVariables, ...activationVariables, UPSTART_FDS: 'x' }
    t.throws(() => takeInheritedSockets(env), UsageError)
    t.strictSame(env, otherVariables)
  },
)

t.test('parseInheritedSockets: accepts input exactly at each of its limits', async (t) => {
  const parse = (UPSTART_FDS: string) => parseInheritedSockets({ UPSTART_FDS }, pid)
  t.equal(parse(Array.from({ length: 1024 }, (_, fd) => fd).join(' ')).length, 1024)
  t.strictSame(parse('1048575'.padEnd(300 * 1024)), [upstartSocket(1_048_575)])
  t.match(
    usageErrorOf(() => parse('x'.repeat(80))),
    /not "x{80}"$/,
  )
  t.match(
    usageErrorOf(() => parse('x'.repeat(81))),
    /not "x{80}\.\.\."$/,
  )
})
