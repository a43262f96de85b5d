/**
 * A program's listen() calls: every argument form that Node.js documents, and which listeners each
 * call gets.
 */

import { test } from 'tap'
import { parseListenArguments } from '../../../../../src/features/serving/apps/kid/listen-arguments.js'
import {
  type ListenerAddress,
  StaticListeners,
} from '../../../../../src/features/serving/apps/kid/listener-claims.js'

test('listen(): its arguments are parsed as Node.js documents them', async (t) => {
  const callback = () => {}
  const { signal } = new AbortController()
  const forms: readonly [unknown[], object | undefined][] = [
    [[], { port: 0 }],
    [[callback], { port: 0, callback }],
    [[undefined, callback], { port: 0, callback }],
    [[undefined, '127.0.0.1'], { port: 0, host: '127.0.0.1' }],
    [[3000], { port: 3000 }],
    [['3000', '127.0.0.1', 511, callback], { port: 3000, host: '127.0.0.1', callback }],
    [[3000, 511, callback], { port: 3000, callback }],
    [['/tmp/socket', callback], { path: '/tmp/socket', callback }],
    [[{ port: 3000, host: '::1', signal }], { port: 3000, host: '::1', signal }],
    [[{ port: undefined }], { port: 0 }],
    [[{ path: '/tmp/socket' }, callback], { path: '/tmp/socket', callback }],
    // These are left to Node.js, which opens the program's own handle or throws the right error.
    [[{ fd: 5 }], { fd: 5 }],
    [[{ _handle: {} }], undefined],
    [[{}], undefined],
    [[{ port: 'a' }], undefined],
    [[{ port: 1, signal: 1 }], undefined],
    [[70_000], undefined],
    [[1.5], undefined],
    [[true], undefined],
    [[''], undefined],
  ]
  for (const [args, request] of forms) {
    const [options] = args
    const fullRequest =
      request !== undefined && typeof options === 'object' ? { ...request, options } : request
    t.strictSame(parseListenArguments(args), fullRequest, JSON.stringify(args))
  }
})

const listeners: ListenerAddress[] = [
  { number: 0, host: '127.0.0.1', port: 80 },
  { number: 1, host: '::1', port: 80 },
  { number: 2, host: '0.0.0.0', port: 81 },
  { number: 3, path: '/run/a' },
]

test('listen(): gets the listeners of its port or path, or else the next unclaimed ones', async (t) => {
  const claimNumbers = (claims: StaticListeners, request: object) => {
    const claimedListeners = claims.claimListeners(request)
    return claimedListeners === 'alone' ? undefined : claimedListeners.map(({ number }) => number)
  }
  const cases: readonly [what: string, ...steps: [object, number[] | undefined][]][] = [
    ['one server for both families', [{ port: 80 }, [0, 1]], [{ port: 81 }, [2]]],
    [
      'one server for each family',
      [{ port: 80, host: '::1' }, [1]],
      [{ port: 80, host: '127.0.0.1' }, [0]],
    ],
    ['a second server for the same port gets none', [{ port: 80 }, [0, 1]], [{ port: 80 }, []]],
    [
      'a second server for the same unknown port gets none',
      [{ port: 1 }, [0, 1]],
      [{ port: 1, host: '::1' }, []],
    ],
    ['other ports, in order', [{ port: 1 }, [0, 1]], [{ port: 2 }, [2]], [{ port: 0 }, [3]]],
    ['a path', [{ path: '/run/a' }, [3]], [{ path: '/b' }, [0, 1]]],
    [
      'more servers than listeners',
      ...[1, 2, 3].map((port): [object, number[]] => [
        { port },
        [[0, 1], [2], [3]][port - 1] ?? [],
      ]),
      [{ port: 4 }, undefined],
      [{ port: 0 }, undefined],
    ],
  ]
  for (const [title, ...steps] of cases) {
    const claims = new StaticListeners(listeners)
    for (const [request, expected] of steps)
      t.strictSame(claimNumbers(claims, request), expected, title)
  }
  const claims = new StaticListeners(listeners)
  const claimedListeners = claims.claimListeners({ port: 80 }) as readonly ListenerAddress[]
  claims.releaseListeners(claimedListeners)
  t.strictSame(
    claims.claimListeners({ port: 80 }),
    claimedListeners,
    'a closed server makes room for the next',
  )
  claims.claimListeners({ port: 81 })
  t.notOk(claims.hasClaimedAll)
  claims.claimListeners({ path: '/run/a' })
  t.ok(claims.hasClaimedAll)
})
