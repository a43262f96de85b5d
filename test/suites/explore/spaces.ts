/**
 * State spaces that are small enough to search exhaustively. Each covers a different part of the
 * server.
 */

import type { CoreSettings } from '../../../src/core/settings.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { classicRoundSettings } from '../../unit/core/scenario.js'
import type { MoveBudget } from './moves.js'

export interface StateSpace {
  readonly name: string
  readonly settings: CoreSettings
  readonly scope: MoveBudget
}

const emptyBudget: MoveBudget = { connections: 0, requests: 0, faults: 0, looks: 0, reloads: 0 }
const twoKids = { startKids: 2, maxKids: 2 }
const oneCopy = { reloadStep: 0, runsApp: true }

const spaceDefinitions: readonly (readonly [
  name: string,
  Partial<CoreSettings>,
  Partial<MoveBudget>,
])[] = [
  ['a client that stays for another request', {}, { connections: 1, requests: 1 }],
  ['a client, and whatever goes wrong', {}, { connections: 1, faults: 1 }],
  ['two clients', {}, { connections: 2 }],
  ['a kid that is pinged', {}, { connections: 1, looks: 2 }],
  ['a kid that blocks', { isSequential: true }, { connections: 2 }],
  ['a reload', {}, { connections: 1, reloads: 1 }],
  ['a reload in its place', { reloadStep: 0 }, { connections: 1, reloads: 1 }],
  ['a reload of one copy', oneCopy, { connections: 1, reloads: 1 }],
  [
    'a reload of one copy, and whatever goes wrong',
    oneCopy,
    { connections: 1, reloads: 1, faults: 1 },
  ],
  ['a reload of all at once', { reloadStep: 'all' }, { connections: 1, reloads: 1 }],
  ['a fresh kid for each client', { maxConnections: 1 }, { connections: 2 }],
  ['a fresh kid, and a reload', { maxConnections: 1 }, { connections: 1, reloads: 1 }],
  [
    'a fresh kid whose client stays',
    { maxConnections: 1, sendsPressureNotices: true },
    { connections: 2, requests: 1 },
  ],
  ['the classic round', { ...twoKids, ...classicRoundSettings }, { connections: 2 }],
  ['two kids', twoKids, { connections: 2 }],
  ['two kids, and whatever goes wrong', twoKids, { connections: 1, faults: 1 }],
  ['two slots', { slots: 2 }, { connections: 2 }],
  ['two listeners', { isBacklogLengthKnown: [true, true] }, { connections: 2 }],
  ['a listener of unknown length', { isBacklogLengthKnown: [false] }, { connections: 2 }],
  ['a request, and whatever goes wrong', {}, { connections: 1, requests: 1, faults: 1 }],
  ['more clients than slots', {}, { connections: 3 }],
  ['two requests beside another client', {}, { connections: 2, requests: 2 }],
  ['a reload, and whatever goes wrong', {}, { connections: 1, reloads: 1, faults: 1 }],
  ['two kids, and two faults', twoKids, { connections: 1, faults: 2 }],
  ['two kids that keep connections', twoKids, { connections: 2, requests: 1, faults: 1 }],
]

export const stateSpaces = spaceDefinitions.map(([name, changes, scope]) => {
  const settings = settingsWith({ startKids: 1, maxKids: 1, ...changes })
  return { name, settings, scope: { ...emptyBudget, ...scope } }
}) as [StateSpace, ...StateSpace[]]
