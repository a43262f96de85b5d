/** A handler gets its events in the same order as under node, also if its input is already there. */

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Client, type Target } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { signal, waitUntil } from '../../support/harness/processes.js'
import { CliRun, freePorts } from '../../support/harness/run.js'
import { fixture, type ServerOptions, withServer } from '../../support/harness/test-server.js'

interface Row {
  readonly title: string
  readonly input: string
  readonly answer: string
  /** What the handler saves after its answer. */
  readonly record?: string
}

/** By the names in fixtures/order/handlers.js. */
const rows: Record<string, Row> = {
  immediate: { title: 'an immediate precedes the first data', input: 'x', answer: 'ready' },
  readline: { title: 'readline emits no line before an immediate', input: 'ok\n', answer: 'ok' },
  close: { title: 'a pending close event precedes the first data', input: 'x', answer: 'cleared' },
  greeting: {
    title: 'a greeting that is piped from memory precedes the first data',
    input: 'QUIT',
    answer: '220-hello 220 ready 221 bye',
  },
  upload: {
    title: 'input that has arrived is read before the callback of end()',
    input: 'x'.repeat(70_000),
    answer: 'ok',
    record: '70000',
  },
  finish: {
    title: 'finish follows the promises after end()',
    input: 'ok',
    answer: 'ok',
    record: 'finished',
  },
  chunk: {
    title: 'the first chunk has all that has arrived',
    input: 'x'.repeat(30_000),
    answer: '30000',
  },
}

/** Node.js does not promise this. */
const oneSlotRows: Record<string, Row> = {
  lastClient: {
    title: "the last client's immediates precede the next handler call",
    input: 'x',
    answer: 'all saved',
  },
  lastUnref: {
    title: "the last client's unref'd immediates precede the next handler call",
    input: 'x',
    answer: 'all saved',
  },
  lastClose: {
    title: "the immediates of the last client's close event precede the next handler call",
    input: 'x',
    answer: 'all saved',
  },
}

/** More than the slots of any server here. */
const clientCount = 60

interface Subject {
  readonly target: Target
  readonly pids: readonly number[]
  readonly directory: string
}

/** Suspends the server's processes until the input of all clients is there. */
async function collectAnswers({ target, pids }: Subject, input: string): Promise<string[]> {
  for (const pid of pids) await signal(pid, 'SIGSTOP')
  const clients = Array.from({ length: clientCount }, () => new Client(target))
  await Promise.all(clients.map(({ socket }) => new Promise((done) => socket.write(input, done))))
  for (const pid of pids) await signal(pid, 'SIGCONT')
  const outcomes = await Promise.all(clients.map(({ outcome }) => outcome))
  return outcomes.map(({ result, text }) => (result === 'ok' ? text : `${text}<${result}>`))
}

async function checkRows(t: Test, subject: Subject, table: Record<string, Row>): Promise<void> {
  const recordsFile = join(subject.directory, 'records')
  const readRecords = () => readFileSync(recordsFile, 'utf8').split('\n').slice(0, -1)
  for (const [name, { title, input, answer, record }] of Object.entries(table)) {
    writeFileSync(join(subject.directory, 'name'), name)
    writeFileSync(recordsFile, '')
    t.strictSame(await collectAnswers(subject, input), Array(clientCount).fill(answer), title)
    if (record === undefined) continue
    await waitUntil(() => readRecords().length === clientCount, `all records: ${title}`)
    t.strictSame(readRecords(), Array(clientCount).fill(record), `${title}: the records`)
  }
}

test('order of events: plain node gives the answers that the table expects', async (t) => {
  const directory = shortTempDirectory(t)
  const port = await freePorts()
  writeFileSync(join(directory, 'name'), 'immediate')
  const env = { ORDER_DIR: directory, PORT: String(port) }
  const run = new CliRun(t, [], { program: fixture('order/app.js'), env })
  await run.waitUntilListening(port)
  await checkRows(t, { target: port, pids: [run.pid], directory }, rows)
})

const handler = fixture('order/handlers.js')
const servers: Record<string, ServerOptions> = {
  'a handler with one slot': { handler, kids: 1 },
  'a handler with 8 slots': { handler, kids: 2, slots: 8 },
  'a handler with client limits': { handler, kids: 2, slots: 8, maxPerClient: 1_000 },
  'an app with 8 slots': { app: fixture('order/app.js'), kids: 2, slots: 8 },
}

for (const [way, options] of Object.entries(servers)) {
  let directory = ''
  withServer(
    `order of events: ${way} gives the same answers as plain node`,
    (t) => {
      directory = shortTempDirectory(t)
      return { ...options, env: { ORDER_DIR: directory }, mayLog: [/overload|block|stopped/] }
    },
    async (t, served) => {
      const subject = { target: served, pids: served.livePids, directory }
      await checkRows(t, subject, options.slots === undefined ? { ...rows, ...oneSlotRows } : rows)
      t.ok(served.counters.standing > 0, 'the kids had standing orders')
    },
  )
}
