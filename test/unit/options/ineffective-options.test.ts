/** Which options get a warning because another one makes them useless. */

import { test } from 'tap'
import { describeIneffectiveOptions } from '../../../src/options/ineffective-options.js'
import { parseOptions } from '../../../src/options/parse.js'
import type { PreforkerConfig } from '../../../src/options/registry.js'

const server = { app: undefined, server: 'gunicorn' }

function findNames(options: PreforkerConfig): (string | undefined)[] {
  const warnings = describeIneffectiveOptions(parseOptions({ app: 'a.js', ...options }))
  return warnings.map((warning) => /^the option (\w+) has no effect /.exec(warning)?.[1])
}

test('describeIneffectiveOptions: names an option only while it has no effect', async (t) => {
  const table: [option: PreforkerConfig, unused: PreforkerConfig, used: PreforkerConfig][] = [
    [{ idleTimeout: '1s' }, {}, { minSpare: 0 }],
    [{ idleTimeout: '1m' }, { kids: 2 }, { minSpare: 0 }],
    [{ maxConnectionsJitter: '5%' }, {}, { maxConnections: 9 }],
    [{ maxConnectionsJitter: '5%' }, { maxConnections: 0 }, { maxAge: '1h' }],
    [{ restartDelay: '1s' }, { kids: 1, autoRestart: 'off' }, {}],
    [{ queueOrder: 'adaptive-all' }, { overload: 'abrupt' }, {}],
    [{ queueOrder: 'adaptive' }, { maxOrders: 1 }, { maxOrders: 2 }],
    [{ pick: 'fair' }, server, {}],
    [{ lateAfter: '9ms' }, server, {}],
    [{ slowAfter: '1s' }, server, {}],
    [{ trustedProxies: ['unix'] }, {}, { proxyProtocol: 'required' }],
    [{ trustedProxies: ['unix'] }, { accessLog: 'off' }, { accessLog: '-' }],
    [{ seccomp: 'on' }, {}, { user: 'nobody' }],
    [{ logMaxSize: '1MB' }, {}, { logFile: 'log' }],
    [{ logMaxFiles: 2 }, { logFile: 'log' }, { logFile: 'log', logMaxSize: '1MB' }],
    [{ logMaxFiles: 2 }, {}, { accessLog: 'log', accessLogMaxSize: '1MB' }],
    [{ accessLogMaxSize: '1MB' }, { accessLog: '-' }, { accessLog: 'log' }],
    [{ statusFull: 'on' }, {}, { status: '9000' }],
    [{ statusHosts: ['shop'] }, { status: 'off' }, { status: '9000' }],
  ]
  for (const [option, unused, used] of table) {
    const names = [{ ...option, ...unused }, { ...option, ...used }, unused].map(findNames)
    t.strictSame(names, [Object.keys(option), [], []], JSON.stringify(option))
  }
})

test('describeIneffectiveOptions: an option that asks for nothing gets no warning', async (t) => {
  t.strictSame(findNames({ idleTimeout: 'off', seccomp: 'off', maxConnectionsJitter: '0%' }), [])
  t.strictSame(findNames({ queueOrder: 'fifo', overload: 'abrupt', statusHosts: [] }), [])
})

test('describeIneffectiveOptions: idleTimeout points to the timeout that suits what is served', async (t) => {
  for (const [options, advice] of [
    [{ app: 'a.js' }, 'socket.setTimeout()'],
    [{ handler: 'h.js' }, 'socketTimeout'],
    [{ handler: 'h.js', protocol: 'http' }, 'requestTimeout or sendTimeout'],
    [{ handler: 'h.js', blocking: 'on' }, 'socketTimeout'],
    [{ program: 'cat' }, 'connectionTimeout'],
  ] as const) {
    const [warning] = describeIneffectiveOptions(parseOptions({ ...options, idleTimeout: '1s' }))
    t.equal(warning?.split(', use ')[1], advice, Object.keys(options).join())
  }
})
