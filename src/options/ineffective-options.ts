/**
 * Finds options that do nothing because of another option. Unlike contradictions, they cause only a
 * warning, because servers already run with them. Pure.
 */

import type { OptionName, Options } from './registry.js'

type Dependency = readonly [name: OptionName, isUnused: boolean, condition: string]

/** `connectionTimeout` comes last: it can kill the kid, and with it the kid's other connections. */
function recommendConnectionLimit(serves: Options['serves']): string {
  if (serves.kind === 'app') return 'socket.setTimeout()'
  if (serves.kind !== 'handler') return 'connectionTimeout'
  return serves.protocol === 'tcp' ? 'socketTimeout' : 'requestTimeout or sendTimeout'
}

function listDependencies(options: Options): Dependency[] {
  const { minSpare, maxConnections, maxAge, autoRestart, queueOrder, overload, maxOrders } = options
  const { logFile = '-', logMaxSize, accessLog, accessLogMaxSize, status, serves } = options
  // biome-ignore format: one row a line
  return [
    ['idleTimeout', minSpare > 0, `unless minSpare is 0: it ends idle kids; to limit a connection, use ${recommendConnectionLimit(serves)}`],
    ['maxConnectionsJitter', !maxConnections && !maxAge, 'without maxConnections or maxAge'],
    ['restartDelay', autoRestart === 'off', 'with autoRestart "off" or schedule'],
    ['queueOrder', queueOrder !== 'fifo' && (overload === 'abrupt' || maxOrders === 1), 'with overload "abrupt" or maxOrders 1'],
    ['pick', serves.kind === 'server', 'with server'],
    ['lateAfter', serves.kind === 'server', 'with server'],
    ['slowAfter', 'command' in serves, 'without handler or app'],
    ['trustedProxies', options.proxyProtocol === 'off' && !accessLog, 'without proxyProtocol or accessLog'],
    ['seccomp', options.user === undefined, 'without user'],
    ['logMaxSize', logFile === '-', 'unless logFile names a file'],
    ['logMaxFiles', !logMaxSize && !accessLogMaxSize, 'without logMaxSize or accessLogMaxSize'],
    ['accessLogMaxSize', accessLog === '-', 'unless accessLog names a file'],
    ['statusFull', status === undefined, 'without status'],
    ['statusHosts', status === undefined, 'without status'],
  ]
}

/** Returns a warning for each such option that the user has set, unless it is off or empty. */
export function describeIneffectiveOptions(options: Options): string[] {
  const isOn = (name: OptionName): boolean =>
    !['', '0', 'off'].includes(String(options[name as keyof Options] ?? ''))
  return listDependencies(options)
    .filter(([name, isUnused]) => isUnused && options.given.includes(name) && isOn(name))
    .map(([name, , condition]) => `the option ${name} has no effect ${condition}`)
}
