/**
 * The composition root of a kid: its features in order, each with the condition for loading it.
 * Each `attach` function receives the kid. in-parent.ts does the same for the parent.
 */

import type { FeatureEntry } from '../kid/lifecycle/startup.js'
import type { KidSettings } from '../protocol/kid-settings.js'

const usesProtocol =
  (...protocols: readonly string[]) =>
  ({ serves }: KidSettings) =>
    serves.kind === 'handler' && protocols.includes(serves.protocol)

/** A worker of an app that forks has none: that app distributes its clients itself. */
const mayHaveSessions = (settings: KidSettings) =>
  settings.sticky !== 'off' &&
  settings.primaryPid === undefined &&
  (settings.serves.kind === 'app' || usesProtocol('http')(settings))

/** Features attach in this order. */
export const inKids: readonly FeatureEntry[] = [
  [({ forceColor }) => forceColor !== undefined, () => import('./logs/in-kids.js')],
  [({ preload }) => preload !== 'off', () => import('./handlers/warm-up.js')],
  [({ loadedFd }) => loadedFd !== undefined, () => import('./watch/in-kids.js')],
  [({ serves }) => serves.kind !== 'program', () => import('./messages/in-kids.js')],
  [({ serves }) => serves.kind === 'app', () => import('./apps/in-kids.js')],
  [(settings) => settings.debugger !== undefined, () => import('./stacks/in-kids.js')],
  [({ leakGuard }) => leakGuard === 'on', () => import('./memory/in-kids.js')],
  [({ accessFd }) => accessFd !== undefined, () => import('./access-log/in-kids.js')],
  [({ cardFd }) => cardFd !== undefined, () => import('./scoreboard/in-kids.js')],
  [({ serves }) => serves.kind === 'program', () => import('./handlers/command/in-kids.js')],
  [({ blocking }) => blocking === 'on', () => import('./blocking/in-kids.js')],
  [({ serves }) => serves.kind === 'handler', () => import('./handlers/in-kids.js')],
  [usesProtocol('http'), () => import('./http/in-kids.js')],
  [mayHaveSessions, () => import('./sticky/in-kids.js')],
  [usesProtocol('scgi'), () => import('./scgi/in-kids.js')],
  [({ tlsListeners }) => tlsListeners !== undefined, () => import('./tls/in-kids.js')],
  [({ proxyProtocol }) => proxyProtocol !== 'off', () => import('./proxy-protocol/in-kids.js')],
]
