/** Code that may reach another client waits for an empty stack. */

import { createHook } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { runOnEmptyStack } from '../../../../../src/kid/runtime/handler/fresh-context.js'
import { systemIo } from '../../../../../src/kid/runtime/loop/kid-io.js'

test('runOnEmptyStack: creates nothing that an async hook sees, and runs before timers', async (t) => {
  const steps: string[] = []
  const hook = createHook({ init: (_, type) => void steps.push(type) }).enable()
  runOnEmptyStack(() => {
    void Promise.resolve().then(() => steps.push('promise'))
    process.nextTick(() => steps.push('tick'))
  })
  hook.disable()
  steps.push('caller')
  await nextTurn()
  t.strictSame(steps, ['caller', 'tick', 'promise'])
})

test("a kid's timer can still be cleared while it waits for an empty stack", async (t) => {
  const calls: string[] = []
  const timers = ['cleared', 'kept'].map((name) => systemIo.setTimeout(() => calls.push(name), 1))
  // Node.js calls this right after the timer's callback, and before any tick.
  const hook = createHook({
    after: (id) => id === Number(timers[0]) && systemIo.clearTimeout(timers[0]),
  }).enable()
  await new Promise((resolve) => setTimeout(resolve, 1))
  hook.disable()
  t.strictSame(calls, ['kept'])
})
