/** Tests how the parent reads a kid's journal: its records, and their order with the pipe. */

import { test } from 'tap'
import { JournalReader } from '../../../src/parent/kids/journal-reader.js'
import { type DescriptorOps, KidPipes } from '../../../src/parent/kids/kid-pipes.js'
import {
  fieldsPerRecord,
  journalCapacity,
  journalHeaderBytes,
  journalSizeBytes,
  maxJournalCount,
  noRecord,
  recordField,
  recordTypes,
} from '../../../src/protocol/journal.js'
import { formatStatus, parseStatus } from '../../../src/protocol/statuses.js'
import { negatedErrno } from '../../../src/system/errno.js'
import fc from '../../support/harness/fast-check.js'
import { fuzzRuns } from '../../support/harness/hostile-input.js'

const { resume, park } = recordTypes
const clockOffsetMs = 1_000

/** A kid's pipes and journal. The test writes them, and gets the parent's events. */
class Channels {
  readonly events: string[] = []
  readonly commands: string[] = []
  readonly times: number[] = []
  readonly pipes: KidPipes
  pipeText = ''
  isPipeClosed = false
  isTruncated = false
  now = 0
  /** Called after each read of the journal, and for each event. */
  afterFileRead = () => {}
  afterEvent = () => {}
  readonly #buffer = new ArrayBuffer(journalSizeBytes)
  readonly header = new Uint16Array(this.#buffer, 0, 1)
  #count = 0

  constructor() {
    const log = (event: string) => {
      this.events.push(event)
      this.afterEvent()
    }
    const descriptors: DescriptorOps = {
      watch: () => ({ start() {}, stop() {}, close() {} }),
      read: (_, target) => {
        if (this.pipeText === '') return this.isPipeClosed ? 0 : negatedErrno('EAGAIN')
        const length = target.write(this.pipeText, 'latin1')
        this.pipeText = this.pipeText.slice(length)
        return length
      },
      writeText: (_, text) => this.commands.push(text.trim()),
      setNonBlocking() {},
      close() {},
    }
    this.pipes = new KidPipes(
      {
        onStatus: (status, recordedAt) => {
          if (recordedAt !== undefined) this.times.push(recordedAt)
          log(formatStatus(status).trim())
        },
        onProtocolViolation: (detail) => {
          this.pipes.stopReading()
          log(`violation: ${detail}`)
        },
        onHangup: () => log('hangup'),
      },
      () => ({ readFd: -1, writeFd: -1 }),
      descriptors,
    )
    const read = (target: Uint8Array, offset: number) => {
      target.set(new Uint8Array(this.#buffer, offset, target.length))
      this.afterFileRead()
      return !this.isTruncated
    }
    this.pipes.journal = new JournalReader({ read, clockOffsetMs }, () => this.now)
  }

  /** `time` is on the parent's clock. */
  record(type: number, seq: number, time = 0, quickResume: number = noRecord): void {
    const fields = new Float64Array(this.#buffer, journalHeaderBytes)
    const start = (this.#count++ % journalCapacity) * fieldsPerRecord
    fields[start + recordField.type] = type
    fields[start + recordField.seq] = seq
    fields[start + recordField.time] = time + clockOffsetMs
    fields[start + recordField.quickResume] = quickResume
    this.header[0] = this.#count
  }

  recordResumes(count: number): void {
    for (let index = 0; index < count; index++) this.record(resume, 1)
  }

  pull(): string[] {
    this.pipes.pullJournal()
    return this.events.splice(0)
  }
}

test('journal: records and lines are delivered in the order in which the kid wrote them', async (t) => {
  const kid = new Channels()
  kid.pipeText += 'park 1 1\n'
  kid.record(resume, 1)
  kid.pipeText += 'journal 1\nlabel 1 job\n'
  kid.record(resume, 2)
  t.strictSame(kid.pull(), ['park 1 1', 'resume 1 1', 'label 1 job', 'resume 2 1'])
  kid.pipeText += 'journal 2\npong\n'
  t.strictSame(kid.pull(), [], 'without new records, a pull leaves the pipe alone')
  kid.pipes.readPendingStatuses()
  t.strictSame(kid.events, ['pong'], 'no record is delivered twice')
})

test('journal: records wait while the pipe fills the buffer', async (t) => {
  const kid = new Channels()
  kid.pipeText = `${'pong\n'.repeat(1_000)}park 1 1\n`
  kid.record(resume, 1)
  t.strictSame(new Set(kid.pull()), new Set(['pong']))
  t.strictSame(kid.pull().slice(-2), ['park 1 1', 'resume 1 1'])
})

test('journal: the records of a dead kid come before its hangup', async (t) => {
  const kid = new Channels()
  kid.record(resume, 1)
  kid.isPipeClosed = true
  kid.pipes.onReaped()
  kid.afterFileRead = () => void t.fail('the closed file was read')
  t.strictSame(kid.pull(), ['resume 1 1', 'hangup'])
})

test("journal: a listener that pulls both kids' journals changes no record", async (t) => {
  const [kid, other] = [new Channels(), new Channels()]
  for (const seq of [1, 2]) kid.record(resume, seq)
  for (const seq of [8, 9]) other.record(park, seq)
  kid.afterEvent = () => {
    kid.afterEvent = () => {}
    kid.record(park, 1)
    for (const each of [kid, other]) each.pipes.pullJournal()
  }
  t.strictSame([kid.pull(), kid.pull()], [['resume 1 1', 'resume 2 1'], ['park 1 1']])
  t.strictSame(other.events, ['park 8 1', 'park 9 1'])
})

test('journal: of two readings of the count, the smaller one holds', async (t) => {
  for (const [first, second] of [
    [255, 1],
    [1, 255],
  ] as const) {
    const kid = new Channels()
    kid.record(resume, 1)
    kid.header[0] = first
    kid.afterFileRead = () => void kid.header.fill(second)
    t.strictSame(kid.pull(), ['resume 1 1'], `${first}, then ${second}`)
  }
})

test("journal: a record's time is clamped between the previous record's and now", async (t) => {
  const kid = new Channels()
  kid.now = 100
  for (const time of [-5, 20, 10, Number.NaN, 30, 500, 40]) kid.record(resume, 1, time)
  kid.pull()
  t.strictSame(kid.times, [0, 20, 20, 20, 30, 100, 100])
})

test('journal: a quick park cancels its own resume, unless that was delivered', async (t) => {
  const kid = new Channels()
  kid.now = 100
  kid.record(resume, 1, 10)
  kid.record(resume, 1, 50)
  kid.record(park, 1, 51, 1)
  kid.record(resume, 2, 60)
  t.strictSame(
    [kid.pull(), kid.times],
    [
      ['resume 1 1', 'resume 2 1'],
      [10, 60],
    ],
  )
  kid.record(park, 2, 61, 3)
  t.strictSame(kid.pull(), ['park 2 1'])
})

test('journal: the parent confirms every 128 records, also when the count wraps around', async (t) => {
  const kid = new Channels()
  let deliveredCount = 0
  for (let written = 0; written < 66_000; written += 100) {
    kid.recordResumes(100)
    deliveredCount += kid.pull().filter((event) => event === 'resume 1 1').length
  }
  t.equal(deliveredCount, 66_000)
  t.strictSame(kid.commands.slice(0, 2), ['read 200', 'read 400'])
  t.equal(kid.commands.at(-1), `read ${66_000 - (maxJournalCount + 1)}`)
})

const violations: Record<string, [(kid: Channels) => unknown, RegExp]> = {
  'an unknown type': [(kid) => kid.record(3, 1), /neither resume nor park/],
  'order 0': [(kid) => kid.record(resume, 0), /neither resume nor park/],
  'a fractional order': [(kid) => kid.record(park, 1.5), /neither resume nor park/],
  'a count beyond the ring': [(kid) => kid.recordResumes(513), /over 512 new records/],
  'two rings in one read of the pipe': [
    (kid) => {
      kid.recordResumes(512)
      kid.pipeText = 'journal 512\njournal 1024\n'
    },
    /over 512 new records/,
  ],
  'a truncated file': [
    (kid) => Object.assign(kid, { isTruncated: true, pipeText: 'journal 1\n' }),
    /cannot be read/,
  ],
  'a count beyond 16 bits': [
    (kid) => Object.assign(kid, { pipeText: 'journal 65536\n' }),
    /is not a valid protocol line/,
  ],
  'the line of a kid without a journal': [
    (kid) => {
      kid.pipes.journal = undefined
      kid.pipeText = 'journal 0\n'
    },
    /is not a valid protocol line/,
  ],
}

for (const [name, [misbehave, expected]] of Object.entries(violations)) {
  test(`journal: ${name} is a protocol violation`, async (t) => {
    const kid = new Channels()
    misbehave(kid)
    kid.pipes.readPendingStatuses()
    t.match(kid.events.at(-1), expected)
  })
}

test('journal: hostile records yield at most one ring of valid statuses, with times in order', async (t) => {
  const number = fc.oneof(
    { weight: 60, arbitrary: fc.integer({ min: 1, max: 2 }) },
    { weight: 1, arbitrary: fc.double() },
  )
  const anyNumber = fc.oneof(fc.integer({ min: -2, max: 30 }), fc.double())
  const count = fc.oneof(fc.nat(40), fc.nat(maxJournalCount))
  const write = fc.record({
    records: fc.array(fc.tuple(number, number, anyNumber, anyNumber), { maxLength: 20 }),
    header: fc.option(count),
    lines: fc.array(count, { maxLength: 2 }),
  })
  let statusCount = 0
  const property = fc.property(fc.array(write, { maxLength: 4 }), (writes) => {
    const kid = new Channels()
    kid.now = 20
    for (const { records, header, lines } of writes) {
      for (const fields of records) kid.record(...fields)
      if (header !== null) kid.header[0] = header
      kid.pipeText += lines.map((each) => `journal ${each}\n`).join('')
      kid.pipes.readPendingStatuses()
      const statuses = kid.events.splice(0).filter((event) => !event.startsWith('violation: '))
      statusCount += statuses.length
      if (statuses.length > journalCapacity) return false
      if (statuses.some((line) => typeof parseStatus(line) === 'string')) return false
    }
    return kid.times.every((time, index) => time >= (kid.times[index - 1] ?? 0) && time <= kid.now)
  })
  fc.assert(property, { numRuns: fuzzRuns })
  t.ok(statusCount > fuzzRuns, `${statusCount} statuses were delivered`)
})
