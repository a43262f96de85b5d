/** Overload episodes: which overloads are logged, which are merged, and how they are summarized. */

import t from 'tap'
import {
  advanceEpisode,
  type OverloadEpisode,
} from '../../../../../src/features/monitoring/logs/overload/episode.js'
import { overloadEndLine } from '../../../../../src/features/monitoring/logs/overload/overload-lines.js'
import { durationBucketsMs } from '../../../../../src/protocol/duration-buckets.js'

/**
 * Samples the given overloads (start and end in seconds) once per second. Returns what is logged,
 * and when.
 */
function loggedLines(overloads: readonly (readonly [from: number, to: number])[], shedAt?: number) {
  const logged: string[] = []
  let episode: OverloadEpisode | undefined
  for (let second = 0; second < 60; second++) {
    // The core reports an overload until one second after its end.
    const activeOverload = overloads.find(([from, to]) => from <= second && second < to + 1)
    const reportedOverload = activeOverload && {
      beganAt: 1_000 * activeOverload[0],
      lastSeenAt: 1_000 * Math.min(second, activeOverload[1]),
    }
    const before = episode
    episode = advanceEpisode(
      before,
      { currentOverload: reportedOverload, isLosingClients: second === shedAt },
      1_000 * second,
    )
    if (episode?.isLogged && !before?.isLogged) logged.push(`begins at ${second}`)
    if (before?.isLogged && episode === undefined) {
      logged.push(`over at ${second}, after ${(before.lastSeenAt - before.beganAt) / 1_000}`)
    }
  }
  return logged
}

t.test('overload log: an overload is logged if it lasts, recurs or sheds clients', async (t) => {
  t.strictSame(loggedLines([[2, 2.5]]), [])
  t.strictSame(loggedLines([[2, 5]]), ['begins at 3', 'over at 15, after 3'])
  t.strictSame(loggedLines([[2, 2.5]], 3), ['begins at 3', 'over at 13, after 0.5'])
  const twoOverloads = [
    [2, 2.5],
    [9, 9.5],
  ] as const
  t.strictSame(loggedLines(twoOverloads), ['begins at 9', 'over at 20, after 7.5'])
  const rareOverloads = [2, 14, 26, 38].map((from) => [from, from + 0.5] as const)
  t.strictSame(loggedLines(rareOverloads), [], 'short overloads with long gaps are not logged')
})

t.test('overload log: consecutive overloads form one episode', async (t) => {
  const frequentOverloads = [2, 6, 10, 14, 18, 22, 26].map((from) => [from, from + 0.5] as const)
  t.strictSame(loggedLines(frequentOverloads), ['begins at 6', 'over at 37, after 24.5'])
})

t.test(
  'overload log: after a long gap between samples, one episode ends before the next begins',
  async (t) => {
    const before = { beganAt: 0, lastSeenAt: 5_000, isLogged: true }
    const observation = {
      currentOverload: { beganAt: 90_000, lastSeenAt: 99_000 },
      isLosingClients: false,
    }
    t.equal(advanceEpisode(before, observation, 99_000), undefined)
    t.match(advanceEpisode(undefined, observation, 99_000), { beganAt: 90_000, isLogged: true })
  },
)

t.test("overload log: an episode's end never moves backwards", async (t) => {
  const before = { beganAt: 0, lastSeenAt: 5_000, isLogged: true }
  const observation = { currentOverload: { beganAt: 0, lastSeenAt: 4_200 }, isLosingClients: false }
  t.strictSame(advanceEpisode(before, observation, 6_000), before)
})

t.test(
  'overload log: the summary has the number of waits, their length, and what kids were doing',
  async (t) => {
    const waitHistogram = Array(durationBucketsMs.length + 1).fill(0)
    waitHistogram[durationBucketsMs.indexOf(10)] = 500
    waitHistogram[durationBucketsMs.indexOf(25)] = 98
    waitHistogram[durationBucketsMs.indexOf(500)] = 1
    waitHistogram[durationBucketsMs.indexOf(2_500)] = 1
    const sampleCountByRequest = new Map([
      ['GET /a', 20],
      ['GET /slow', 75],
      ['GET /b', 5],
    ])
    t.strictSame(overloadEndLine({ durationMs: 41_200.4, waitHistogram, sampleCountByRequest }), [
      'warn',
      {
        event: 'overload.ended',
        lasted: 41_200,
        waited: 100,
        p99: 500,
        doing: [
          { text: 'GET /slow', share: 0.75 },
          { text: 'GET /a', share: 0.2 },
        ],
      },
      'overload is over, after 41200 ms: 100 waited, 99 % of them for at most 500 ms; kids spent 75 % on GET /slow, 20 % on GET /a',
    ])
    const [, , minimalLine] = overloadEndLine({
      durationMs: 7,
      waitHistogram: [],
      sampleCountByRequest: new Map(),
    })
    t.equal(minimalLine, 'overload is over, after 7 ms')
  },
)
