/**
 * Tests that the parent handles any input from a kid in linear time, so that no kid can delay the
 * others.
 */

import { test } from 'tap'
import { readLines } from '../../../src/features/monitoring/access-log/parent/line-pipe.js'
import { AggregatedMetrics } from '../../../src/features/monitoring/metrics/aggregated-metrics.js'
import { InspectorNotices } from '../../../src/features/monitoring/stacks/inspector-notices.js'
import { encodeFrame, FrameReader } from '../../../src/features/serving/messages/ipc/frames.js'
import { Store } from '../../../src/features/serving/messages/parent/store.js'
import { KidOutput } from '../../../src/parent/kids/kid-output.js'
import { NotificationPipe } from '../../../src/parent/kids/notification-pipe.js'
import { outputLogLine } from '../../../src/parent/reporting/output-record.js'
import { LineSplitter } from '../../../src/protocol/line-splitter.js'
import { parseStatus } from '../../../src/protocol/statuses.js'
import { openPipe, write } from '../../../src/system/descriptors.js'

/** Strings that a kid might repeat to make its parent work hard. */
const hostileFragments = [
  'x',
  '\n',
  ' ',
  '\t',
  '\\',
  '"',
  '\xff',
  '\xff\n',
  '\x1b[2J',
  '\xe2\x80\x8b',
  '9',
  '{"',
  '{"a":',
  '1234567890123456,',
  '\\"',
  'x'.repeat(4_095),
  `${'x'.repeat(4_095)}\n`,
  `${'x'.repeat(62)}\n`,
  'done 1 1\n',
  'Debugger listening on ws://127.0.0.1:',
  'Debugger listening on ',
  '{\n',
  '{"type":"drainCut"}\n',
  '/../',
]

/** How the parent processes the input of each channel. */
const parserByChannel: Readonly<Record<string, (text: string) => unknown>> = {
  'the status pipe': (text) => {
    for (const line of text.split('\n')) parseStatus(line)
    new LineSplitter(parseStatus, () => {}).feed(Buffer.from(text, 'latin1'))
  },
  // Start with a control character, because clean input skips the sanitizer.
  'the pipe of the access log': (text) =>
    readLines(() => {}).onBytes(Buffer.from(`\x01${text}\n`, 'latin1')),
  'the notification pipe': (text) => {
    const pipe = new NotificationPipe([], () => {}, openPipe)
    const bytes = Buffer.from(text, 'latin1')
    for (let at = 0; at < bytes.length; at += 4_096) {
      write(pipe.fds.notificationFd, bytes.subarray(at, at + 4_096))
      pipe.readPending()
    }
    pipe.onSpawnFailed()
  },
  output: async (text) => {
    const output = new KidOutput((line) => outputLogLine(1, line, undefined), openPipe)
    output.releaseWithheldLines()
    write(output.kidFds[1] as number, Buffer.from(text, 'latin1'))
    output.start()
    await output.end()
  },
  'notices of the inspector': (text) => {
    const notices = new InspectorNotices()
    notices.expectAddress(() => {})
    notices.expectClient(() => {})
    notices.scanStderr(Buffer.from(text, 'latin1'))
    notices.stripMarkers(text)
  },
  messages: (text) => {
    const reader = new FrameReader(1_048_576)
    const store = new Store()
    const metric = { name: 'a', help: '', type: 'gauge', series: { [text.slice(0, 200)]: [1] } }
    const metrics = Array.from({ length: Math.ceil(text.length / 256) }, () => metric)
    const question = { do: 'set', key: 'a', value: text }
    for (const data of [question, metrics]) {
      for (const part of encodeFrame('question', 'a', 1, data)) reader.feed(part)
    }
    store.executeRequest(reader.next()?.data)
    new AggregatedMetrics().mergeReport(1, reader.next()?.data)
  },
}

/** The minimum CPU time of five runs, in milliseconds. */
async function measureCpuMs(work: () => unknown): Promise<number> {
  let minMs = Infinity
  for (let round = 0; round < 5; round++) {
    const before = process.cpuUsage()
    await work()
    const { user, system } = process.cpuUsage(before)
    minMs = Math.min(minMs, (user + system) / 1_000)
  }
  return minMs
}

/** Shorter times cannot be measured reliably. */
const minMeasurableMs = 2
const fullPipeBytes = 64_000
/** From one length to the next, linear time grows 8 times and quadratic time 64 times. */
const maxGrowth = 20
/** The most that a full pipe may cost, as a multiple of `serializeRecordPerByte`. */
const maxRelativeCost = 12

/** A yardstick for the speed of this machine: a kid may well cause one log record per byte. */
function serializeRecordPerByte(): void {
  for (let at = 0; at < fullPipeBytes; at++) JSON.stringify({ kid: at, stream: 'stdout', msg: 'x' })
}

for (const [channel, handle] of Object.entries(parserByChannel)) {
  test(`CPU cost of ${channel}: grows about linearly with crafted input, and is low for a full pipe`, async (t) => {
    const maxCostMs = maxRelativeCost * (await measureCpuMs(serializeRecordPerByte))
    for (const fragment of hostileFragments) {
      const costs: number[] = []
      for (const length of [1_000, 8_000, fullPipeBytes]) {
        const text = fragment.repeat(Math.ceil(length / fragment.length)).slice(0, length)
        costs.push(await measureCpuMs(() => handle(text)))
      }
      const [small = 0, middle = 0, large = 0] = costs.map((cost) =>
        Math.max(cost, minMeasurableMs),
      )
      t.ok(
        middle < maxGrowth * small && large < maxGrowth * middle && large < maxCostMs,
        `${JSON.stringify(fragment.slice(0, 40))}: ${costs.join(', ')} ms, limit ${maxCostMs} ms`,
      )
    }
  })
}
