/** `preforkd top` on a terminal: polling, keys, and the state in which it leaves the terminal. */

import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { runTop } from '../../../../src/cli/ctl/top.js'
import { statusResponse } from '../../../support/fakes/fixed-reports.js'
import {
  describeFailure,
  isolateDiscovery,
  refusal,
  replaceStdio,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { FakeClock, pollUntil } from '../../../support/harness/fake-clock.js'

const [enterScreen, leaveScreen] = ['\x1b[?1049h\x1b[?25l', '\x1b[?25h\x1b[?1049l']

async function startTop(t: Test, variables: NodeJS.ProcessEnv) {
  const directory = isolateDiscovery(t, variables)
  const stdio = replaceStdio(t, true)
  const streams: ServerResponse[] = []
  const replies = {
    '/status': statusResponse(),
    '/samples': [{ at: 5, accepted: 0, waiting: 0 }],
    '/events': (response: ServerResponse) => streams.push(response) && response.flushHeaders(),
  }
  const mock = await startMockControl(t, replies, join(directory, '5000001.sock'))
  const clock = new FakeClock(t)
  const exitListeners = process.listeners('exit')
  const result = runTop({ tool: 'top', args: [] }).catch(describeFailure)
  await pollUntil(() => streams.length > 0, 'the subscription')
  const [onExit] = process.listeners('exit').filter((each) => !exitListeners.includes(each))
  t.teardown(() => void (onExit && process.off('exit', onExit)))
  const press = (key: string) => {
    stdio.take()
    stdio.stdin.emit('keypress', key, {})
    return stdio.peek()
  }
  const shown = (text: string) => pollUntil(() => stdio.peek().includes(text), text)
  return { ...mock, ...stdio, clock, result, onExit, press, shown, events: streams[0] }
}

test('top: a confirmation counts only if it is typed at least 500 ms after the prompt', async (t) => {
  const { clock, stdin, peek, press, shown, posts, replies, result } = await startTop(t, {})
  t.ok(stdin.isRaw && peek().startsWith(`${enterScreen}\x1b[H\x1b[1mpreforkd shop`))
  press(' ')
  press('r')
  clock.advance(499)
  t.match(press('y'), 'key pressed too soon')
  press('+')
  clock.advance(1)
  t.notMatch(peek(), 'y or n', "the previous question's timer does not count")
  clock.advance(499)
  t.match(peek(), "raise the pool's limit by one kid? y or n")
  replies['/resize'] = refusal('at the limit')
  t.match(press('y'), 'waiting for the server')
  await shown('at the limit')
  t.strictSame(posts, ['/resize?by=+1'])
  press('q')
  t.equal(await result, 0)
  t.ok(!stdin.isRaw && stdin.isPaused() && peek().endsWith(leaveScreen))
})

test('top: polls every second unless paused, and shows only notable events', async (t) => {
  const top = await startTop(t, { NO_COLOR: '1' })
  const { clock, stdout, take, press, shown, replies, gets, events } = top
  t.notMatch(take(), '\x1b[1m')
  stdout.emit('resize')
  t.match(take(), 'preforkd shop')
  press(' ')
  clock.advance(1_000)
  for (const fields of [
    { kind: 'spawn' },
    { kind: 'idle' },
    { kind: 'gone', code: 0 },
    { kind: 'gone', code: 1 },
    { kind: 'gone', signal: 'SIGKILL' },
    { kind: 'ready' },
  ]) {
    events?.write(`data: ${JSON.stringify({ at: 0, ...fields })}\n\n`)
  }
  events?.end()
  await shown('DISCONNECTED')
  const eventTexts = press(' ')
    .match(/(?<=:\d\d )[\w ]+/g)
    ?.map((text) => text.replace(/ +/g, ' '))
  t.strictSame(eventTexts, ['gone code 1', 'gone signal SIGKILL', 'ready'])

  replies['/status'] = statusResponse({ name: 'renamed' })
  take()
  clock.advance(1_000)
  await shown('preforkd renamed  Running')
  t.strictSame(
    gets.filter((url) => url.startsWith('/samples')),
    ['/samples?after=0', '/samples?after=5'],
  )
  replies['/status'] = refusal('broken')
  clock.advance(1_000)
  t.equal(await top.result, 'exit 1: broken')
  t.ok(take().endsWith(leaveScreen))
  top.onExit?.(0)
  stdout.emit('resize')
  t.equal(take(), '', 'nothing is written after the terminal is restored')
})

test('top: a dumb terminal gets no escape sequences, and an exit restores it', async (t) => {
  const { stdin, peek, press, onExit, result, events } = await startTop(t, { TERM: 'dumb' })
  onExit?.(0)
  t.notOk(stdin.isRaw)
  t.match(peek(), /^preforkd shop .*\n\n$/s)
  t.notMatch(peek(), '\x1b')
  press('\x03')
  t.equal(await result, 0)
  await pollUntil(() => events?.destroyed === true, 'the end of the subscription')
})
