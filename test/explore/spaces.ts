/**
 * State spaces that are small enough to search exhaustively. Each covers a different part of the
 * server.
 */

import type { CoreSettings } from '../../src/core/settings.js'
import { classic, settingsWith } from '../core/scene.js'
import type { Left } from './moves.js'

export interface Space {
  readonly name: string
  readonly settings: CoreSettings
  readonly scope: Left
}

const nothing: Left = { connections: 0, requests: 0, faults: 0, looks: 0, reloads: 0 }
const two = { startKids: 2, maxKids: 2 }

const all: readonly (readonly [name: string, Partial<CoreSettings>, Partial<Left>])[] = [
  ['a client that stays for another request', {}, { connections: 1, requests: 1 }],
  ['a client, and whatever goes wrong', {}, { connections: 1, faults: 1 }],
  ['two clients', {}, { connections: 2 }],
  ['a kid that is pinged', {}, { connections: 1, looks: 2 }],
  ['a kid that blocks', { inTurn: true }, { connections: 2 }],
  ['a reload', {}, { connections: 1, reloads: 1 }],
  ['a reload in its place', { reloadStep: 0 }, { connections: 1, reloads: 1 }],
  ['a reload of all at once', { reloadStep: 'all' }, { connections: 1, reloads: 1 }],
  ['the classic round', { ...two, ...classic }, { connections: 2 }],
  ['two kids', two, { connections: 2 }],
  ['two kids, and whatever goes wrong', two, { connections: 1, faults: 1 }],
  ['two slots', { slots: 2 }, { connections: 2 }],
  ['two listeners', { depthKnown: [true, true] }, { connections: 2 }],
  ['a listener of unknown length', { depthKnown: [false] }, { connections: 2 }],
  ['a request, and whatever goes wrong', {}, { connections: 1, requests: 1, faults: 1 }],
  ['more clients than slots', {}, { connections: 3 }],
  ['two requests beside another client', {}, { connections: 2, requests: 2 }],
  ['a reload, and whatever goes wrong', {}, { connections: 1, reloads: 1, faults: 1 }],
  ['two kids, and two faults', two, { connections: 1, faults: 2 }],
  ['two kids that keep connections', two, { connections: 2, requests: 1, faults: 1 }],
]

export const spaces = all.map(([name, changes, scope]) => {
  const settings = settingsWith({ startKids: 1, maxKids: 1, ...changes })
  return { name, settings, scope: { ...nothing, ...scope } }
}) as [Space, ...Space[]]
