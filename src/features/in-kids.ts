/**
 * The composition root of a kid: its features in order, each with the condition for loading it.
 * Each `attach` function receives the kid. create-preforker.ts is the same for the parent.
 */

import type { FeatureEntry } from '../kid/lifecycle/startup.js'
import { hasClientLimits, type KidSettings } from '../protocol/kid-settings.js'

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
  [({ forceColor }) => forceColor !== undefined, () => import('./monitoring/logs/in-kids.js')],
  [({ inheritsStdout }) => !!inheritsStdout, () => import('./monitoring/logs/flush-stdout.js')],
  [({ dataFd }) => dataFd !== undefined, () => import('./serving/data/in-kids.js')],
  [({ preload }) => preload !== 'off', () => import('./serving/handlers/warm-up.js')],
  [
    ({ notificationTypes = [] }) => notificationTypes.includes('fileLoaded'),
    () => import('./operations/watch/in-kids.js'),
  ],
  [
    ({ descendantsPipes }) => descendantsPipes !== undefined,
    () => import('./operations/kill-children/in-kids.js'),
  ],
  [({ serves }) => serves.kind !== 'program', () => import('./serving/messages/in-kids.js')],
  [({ serves }) => serves.kind === 'handler', () => import('./monitoring/metrics/in-kids.js')],
  [({ serves }) => serves.kind === 'app', () => import('./serving/apps/in-kids.js')],
  [(settings) => settings.debugger !== undefined, () => import('./monitoring/stacks/in-kids.js')],
  [({ leakGuard }) => leakGuard === 'on', () => import('./monitoring/memory/in-kids.js')],
  [({ accessFd }) => accessFd !== undefined, () => import('./monitoring/access-log/in-kids.js')],
  [
    ({ scoreboardFd }) => scoreboardFd !== undefined,
    () => import('./monitoring/scoreboard/in-kids.js'),
  ],
  [
    ({ serves }) => serves.kind === 'program',
    () => import('./serving/handlers/command/in-kids.js'),
  ],
  [({ blocking }) => blocking === 'on', () => import('./serving/blocking/in-kids.js')],
  [({ serves }) => serves.kind === 'handler', () => import('./serving/handlers/in-kids.js')],
  [usesProtocol('http'), () => import('./serving/http/in-kids.js')],
  [mayHaveSessions, () => import('./serving/sticky/in-kids.js')],
  [usesProtocol('scgi'), () => import('./serving/scgi/in-kids.js')],
  [hasClientLimits, () => import('./serving/client-limits/in-kids.js')],
  [({ tlsListeners }) => tlsListeners !== undefined, () => import('./serving/tls/in-kids.js')],
  [
    ({ proxyProtocol }) => proxyProtocol !== 'off',
    () => import('./serving/proxy-protocol/in-kids.js'),
  ],
]
