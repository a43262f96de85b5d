/** When an operation from the startup has ended, and which Redis commands wait for a job. */

import timers from 'node:timers'
import { test } from 'tap'
import { parseBlockingKeys } from '../../../../../src/features/serving/pending-work/redis-commands.js'
import { StartupOperations } from '../../../../../src/features/serving/pending-work/startup-operations.js'
import { replaceProperties } from '../../../../support/harness/replace.js'

test('StartupOperations: an operation ends once its connection is mostly idle', async (t) => {
  // One letter for each sample: waiting, idle or closed.
  for (const [title, samples, isBackground] of [
    ['a subscription', 'wwwwwwww', true],
    ['long polls with short jobs', 'wiiiiwwwwiiiiw', true],
    ['a slow query', 'wwwwwwwwiiiiiw', false],
    ['steady queries', 'wiiwiiwiiwiiw', false],
    ['a closed connection', 'wc', false],
    ['a query after the startup', 'iw', false],
  ] as const) {
    const operations = new StartupOperations<string>()
    let state = samples[0]
    operations.add('a', () =>
      state === 'c' ? undefined : { isWaiting: state === 'w', sent: 0, received: 0 },
    )
    for (state of samples) operations.sample()
    t.equal(operations.has('a'), isBackground, title)
    state = 'c'
    operations.sample()
  }
})

test('StartupOperations: sampling backs off until a connection is idle', async (t) => {
  let delayMs = 0
  let isWaiting = true
  const restore = replaceProperties(t, timers, {
    setTimeout(_: unknown, ms: number) {
      delayMs = ms
      return { unref() {} }
    },
  })
  const operations = new StartupOperations<string>()
  operations.add('a', () => ({ isWaiting, sent: 0, received: 0 }))
  const delayAfter = (samples: number) => {
    for (let i = 0; i < samples; i++) operations.sample()
    return delayMs
  }
  const delays = [delayAfter(99), delayAfter(1)]
  isWaiting = false
  delays.push(delayAfter(1))
  restore()
  t.strictSame(delays, [100, 1_000, 100])
})

test('parseBlockingKeys: finds the keys of a blocking read at the end of a write', async (t) => {
  const encode = (command: string) => {
    const words = command.split(' ').map((word) => `$${word.length}\r\n${word}\r\n`)
    return `*${words.length}\r\n${words.join('')}`
  }
  for (const [commands, keys] of [
    ['BLPOP a b 0', 'a,b'],
    ['brpop a 5', 'a'],
    ['blmove a b LEFT RIGHT 0', 'a'],
    ['blmpop 0 2 a b LEFT', 'a,b'],
    ['xread BLOCK 0 STREAMS a b $ 1-0', 'a,b'],
    ['xack a g 1-0;XREADGROUP GROUP g c BLOCK 0 STREAMS a >', 'a'],
    ['xread STREAMS a 0', ''],
    ['set blpop a', ''],
    ['blpop a 0;set b c', ''],
  ] as const)
    t.equal(parseBlockingKeys(commands.split(';').map(encode).join('')).join(), keys, commands)
})
