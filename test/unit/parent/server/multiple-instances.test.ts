/** When the server advises `--single`. */

import { test } from 'tap'
import type { StateView } from '../../../../src/core/state-view.js'
import { parseOptions } from '../../../../src/options/parse.js'
import { PartialStartDetector } from '../../../../src/parent/server/multiple-instances.js'

const app = (changes = {}) => parseOptions({ app: 'a.js', kids: 'auto', ...changes })

function createState(forking: number[] = []) {
  const kids = new Map<number, object>()
  const state = {
    phase: 'running',
    kids,
    numbers: { nextKid: 1 },
    generations: { current: 1, forking },
  }
  return state as typeof state & StateView
}

/**
 * `up`: a kid comes up. `exit`: the newest of those exits. `7 fail`: so many kids start together
 * and die. Returns the script with `(advice)` wherever the advice is given.
 */
function play(script: string): string {
  const [state, detector] = [createState(), new PartialStartDetector()]
  let generation = 1
  const spawn = (stage: string) => {
    const number = state.numbers.nextKid++
    state.kids.set(number, { number, stage, generation })
    return number
  }
  const die = (kid: number) => {
    const dead = { kid, pid: 1, exit: { code: 1, signal: null }, ending: 'startFailed' as const }
    const advice = detector.onEarlyDeath(dead, app(), state)
    state.kids.delete(kid)
    return advice === undefined ? '' : ' (advice)'
  }
  return script.replace(/\w[^,]*/g, (step) => {
    if (step === 'up') spawn('up') && detector.onKidUp(state)
    if (step === 'exit') state.kids.delete(Math.max(...state.kids.keys()))
    if (step === 'reload') generation++
    const kids = Array.from({ length: Number.parseInt(step, 10) || 0 }, () => spawn('pending'))
    return step + kids.map(die).join('')
  })
}

test('--single advice: is given once, after three kids fail to start while exactly one is up', async (t) => {
  for (const expected of [
    'up, 1 fails, 1 fails, 1 fails (advice), 1 fails, 1 fails, 1 fails',
    'up, 7 fail, 7 fail',
    'up, 7 fail, 7 fail, 7 fail (advice)',
    '1 fails, 1 fails, 1 fails, 1 fails',
    'up, 1 fails, 1 fails, up, 1 fails, 1 fails, 1 fails',
    'up, up, exit, 1 fails, 1 fails, 1 fails, 1 fails',
    'up, reload, 1 fails, 1 fails, 1 fails, 1 fails',
    'up, 1 fails, 1 fails, exit, up, 1 fails, 1 fails, 1 fails (advice)',
  ])
    t.equal(play(expected.replace(' (advice)', '')), expected)
})

test('--single advice: also names listen(0) if the other kids find a port in use', async (t) => {
  const [state, detector] = [createState(), new PartialStartDetector()]
  state.kids.set(1, { number: 1, stage: 'up', generation: 1 })
  const line = 'Error: listen EADDRINUSE: address already in use :::8001'
  const advice = [2, 3, 4].map((kid) => {
    state.kids.set(kid, { number: kid, stage: 'pending', generation: 1 })
    const dead = {
      kid,
      exit: { code: 1, signal: null },
      output: { recentLines: [line], lastError: { kind: 'error', message: line } },
    }
    return detector.onEarlyDeath(dead as never, app({ listen: 'program' }), state)
  })
  t.match(advice[2], /same free port, so use listen\(0\).* use --single/)
})
