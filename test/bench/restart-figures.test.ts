/** Tests how the outcomes of requests become the figures of a restart. */

import { test } from 'tap'
import type { Outcome } from './arrivals.js'
import { slowRequest, summarizeRestart } from './restart-figures.js'

const served = (sentAt: number, servedAt: number, pid: number, request = 'GET /'): Outcome => ({
  dueAt: sentAt,
  request,
  sentAt,
  servedAt,
  response: `HTTP/1.1 200 OK\r\n\r\npid ${pid}\n`,
})
const failed = (sentAt: number, response: string, request = 'GET /'): Outcome => ({
  dueAt: sentAt,
  request,
  sentAt,
  servedAt: undefined,
  response,
})

void test('bench restarts: the duration of the slow request is no wait', async (t) => {
  const outcomes = [served(0, 5, 7), served(900, 8_900, 7, slowRequest), served(8_950, 9_250, 8)]
  t.strictSame(summarizeRestart(outcomes, 1_000), {
    refused: 0,
    cut: 0,
    maxWaitMs: 300,
    restartMs: 8_250,
  })
})

void test('bench restarts: a failed request that was not refused counts as cut', async (t) => {
  const outcomes = [
    served(0, 5, 7),
    failed(900, 'closed', slowRequest),
    failed(1_100, 'ECONNRESET'),
    failed(1_200, 'ECONNREFUSED'),
    served(2_700, 2_710, 8),
  ]
  t.match(summarizeRestart(outcomes, 1_000), { refused: 1, cut: 2, maxWaitMs: 10 })
})

void test('bench restarts: a restart that replaces no process has no figures', async (t) => {
  const outcomes = [served(0, 5, 7), served(2_000, 2_005, 7)]
  t.throws(() => summarizeRestart(outcomes, 1_000), /no new process has responded/)
})
