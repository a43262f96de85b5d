/** Hooks are called on the events of the same name, and their failures are harmless. */

import { EventEmitter } from 'node:events'
import { pino } from 'pino'
import { test } from 'tap'
import {
  attachHooks,
  createHooksFeature,
} from '../../../../../src/features/operations/service/hooks.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { ScriptedServer } from '../../scripted-server.js'

test("attachHooks: each hook is called on its event, with the event's payload", async (t) => {
  const emitter = new EventEmitter()
  const calls: unknown[] = []
  const names = ['Ready', 'Spawn', 'Idle', 'Gone', 'Round', 'Overload', 'Reload', 'Stop']
  const events = names.map((name) => name.toLowerCase())
  const hooks = Object.fromEntries(
    names.map((name) => [`on${name}`, (payload: unknown) => calls.push([name, payload])]),
  )
  const detach = attachHooks(emitter, hooks, pino({ level: 'silent' }))
  events.forEach((event, i) => void emitter.emit(event, i))
  t.strictSame(
    calls,
    names.map((name, i) => [name, i]),
  )
  detach()
  for (const event of events) t.equal(emitter.listenerCount(event), 0)
})

test('attachHooks: a hook that throws or rejects is only logged', async (t) => {
  const logLines: string[] = []
  const log = pino({ level: 'info' }, { write: (line: string) => logLines.push(JSON.parse(line)) })
  const emitter = new EventEmitter()
  const hooks = {
    onReady: () => {
      throw new Error('a')
    },
    onStop: async () => {
      throw new Error('b')
    },
  }
  attachHooks(emitter, hooks, log)
  t.doesNotThrow(() => emitter.emit('ready'))
  t.doesNotThrow(() => emitter.emit('stop'))
  await waitUntil(() => logLines.length === 2, 'both to be logged')
  t.match(logLines, [
    { level: 50, msg: 'hook onReady failed', err: { message: 'a' } },
    { level: 50, msg: 'hook onStop failed', err: { message: 'b' } },
  ])
})

test('createHooksFeature: only a successful reload replaces the hooks', async (t) => {
  const calls: number[] = []
  const hooksOf = (version: number) => ({ onReady: () => void calls.push(version) })
  const server = new ScriptedServer({ hooks: hooksOf(1) })
  const feature = createHooksFeature(server.view)
  for (const [version, hasSucceeded] of [
    [2, false],
    [3, true],
    [4, true],
  ] as const) {
    server.options = { ...server.options, hooks: hooksOf(version) }
    feature.onReloadEnded?.(hasSucceeded)
    server.emit('ready')
  }
  t.strictSame(calls, [1, 3, 4])
})
