/** The work that a handler still has after its connections. The drain contract has more kinds. */

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { type Test, test } from 'tap'
import { request as scgiRequest } from '../../support/clients/scgi-requests.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

const handler = ['--handler', fixture('handlers/leaves-work.js')]
/** A kid that wrongly waits for this outlasts the test's wait for its exit. */
const longTimeout = ['--stop-timeout', '10m']

const kinds = {
  tcp: { flags: [], send: '' },
  http: { flags: ['--protocol', 'http'], send: 'GET / HTTP/1.0\r\n\r\n' },
  scgi: { flags: ['--protocol', 'scgi'], send: String(scgiRequest()) },
  blocking: { flags: ['--blocking', 'on'], send: '' },
}

const start = (t: Test, env: NodeJS.ProcessEnv, flags: readonly string[] = []) =>
  startServer(t, [...handler, ...longTimeout, ...flags], { env })

/** What the handler has printed, and the warnings. */
function outcomeOf(run: CliRun): string[] {
  const warnings = unexpectedWarnings(run.log).map(({ msg }) => msg)
  return [...run.lines(/^(stored|teardown|forced)$/), ...warnings]
}

const cutTimer =
  'the handler has unfinished background work: step "wait for work" is over (waitForWork gives more time); pending: a timer'

/** Each has one client, and then a stop. */
const stops: Record<string, [env: NodeJS.ProcessEnv, outcome: string[], flags?: string[]]> = {
  'a timer fires before teardown': [{ TEARDOWN: 'none' }, ['stored', 'teardown']],
  'a timer that is due too late is logged': [{ DELAY_MS: '60000' }, [cutTimer]],
  'a duration for waitForWork saves a late timer': [
    { DELAY_MS: '5000', TEARDOWN: 'none' },
    ['stored', 'teardown'],
    ['--wait-for-work', '1m'],
  ],
  'waitForWork off waits for nothing': [
    { WORK: 'child', DELAY_MS: '8000' },
    [],
    ['--wait-for-work', 'off', '--kill-children', 'on'],
  ],
  'a slow child process outlives teardown': [
    { WORK: 'child', DELAY_MS: '7000', TEARDOWN: 'none' },
    ['teardown', 'stored'],
  ],
  'an interval does not run after teardown, while the kid stays for other work': [
    { WORK: 'child', DELAY_MS: '7000', TEARDOWN: 'leaves intervals' },
    ['teardown', 'stored'],
  ],
  'an interval does not run between teardown and the exit': [
    { WORK: 'none', TEARDOWN: 'leaves intervals' },
    ['teardown'],
  ],
  'teardown ends a helper, and its own timer is not awaited': [
    { WORK: 'helper', TEARDOWN: 'ends the helper' },
    ['teardown'],
  ],
  'a timer that teardown sets after an await is not awaited': [
    { WORK: 'none', TEARDOWN: 'sets a late timeout' },
    ['teardown'],
  ],
  'retries that go on beside a slow teardown are logged': [
    { WORK: 'retries', TEARDOWN: 'slow' },
    ['teardown', cutTimer],
  ],
  'work is logged if teardown ends the process': [
    { DELAY_MS: '60000', TEARDOWN: 'exits' },
    ['teardown', cutTimer],
  ],
}

test('handler work', async (t) => {
  t.jobs = 6

  for (const [KIND, { flags, send }] of Object.entries(kinds))
    void t.test(`${KIND} handler: recycling, a reload and a stop lose no job`, async (t) => {
      const run = await start(t, { KIND }, [...flags, '--max-connections', '2'])
      const submit = async () => t.match(await run.exchange({ send }), /ok/)
      await submit()
      await submit()
      await submit()
      run.signal('SIGHUP')
      await run.logged(/^reloaded/)
      await submit()
      await run.stop(t)
      t.strictSame(outcomeOf(run), Array(4).fill('stored'))
    })

  for (const [title, [env, outcome, flags]] of Object.entries(stops))
    void t.test(`handler stop: ${title}`, async (t) => {
      const run = await start(t, env, flags)
      t.equal(await run.exchange(), 'ok')
      await run.stop(t)
      t.strictSame(outcomeOf(run), outcome)
    })

  void t.test("handler stop: an idle client of the handler's own server is no work", async (t) => {
    const run = await start(t, { WORK: 'none', HAS_OWN_SERVER: '1' })
    t.equal(await run.exchange(), 'ok')
    const port = Number(run.lines(/^own port/)[0]?.split(' ')[2])
    const scraper = connect(port, '127.0.0.1').on('error', () => {})
    t.teardown(() => scraper.destroy())
    await once(scraper, 'data')
    await run.stop(t)
    t.strictSame(outcomeOf(run), [])
  })

  void t.test('handler stop: an upload that is piped through gzip is complete', async (t) => {
    const FILE = join(shortTempDirectory(t), 'upload.gz')
    const upload = randomBytes(1_500_000).toString('base64')
    const run = await start(t, { KIND: 'upload', FILE })
    const client = run.client()
    await client.answered
    run.signal('SIGTERM')
    await run.logged(/^stops/)
    client.send(upload)
    t.equal((await client.end()).result, 'ok')
    t.equal(await run.end(t), 0)
    t.ok(String(gunzipSync(readFileSync(FILE))) === upload, 'the file has every byte')
  })

  void t.test('handler stop: a stream that teardown ends without await is complete', async (t) => {
    const FILE = join(shortTempDirectory(t), 'log.gz')
    const run = await start(t, { TEARDOWN: 'ends a stream', FILE })
    await run.stop(t)
    t.equal(String(gunzipSync(readFileSync(FILE))), 'last words')
  })

  void t.test('handler stop: the close of a quiet connection starts work in time', async (t) => {
    const run = await start(t, { KIND: 'on close', TEARDOWN: 'none' })
    const client = run.client()
    await client.answered
    run.signal('SIGTERM')
    // The connection is quiet after 5 s, and work has 3 s from then.
    await letTimePass(8_500)
    await client.end()
    t.equal(await run.end(t), 0)
    t.strictSame(outcomeOf(run), ['stored', 'teardown'])
  })

  void t.test(
    'handler stop: an idle database, an interval and a helper delay nothing',
    async (t) => {
      const db = createServer((socket) => socket.on('error', () => {}).pipe(socket))
      await once(db.listen(0, '127.0.0.1'), 'listening')
      t.teardown(() => void db.close())
      const run = await start(t, {
        WORK: 'query',
        DB_PORT: `${(db.address() as AddressInfo).port}`,
      })
      t.equal(await run.exchange(), 'ok')
      await run.stop(t)
      t.strictSame(outcomeOf(run), [])
    },
  )

  void t.test('handler: a shrinking pool keeps a kid until its job is stored', async (t) => {
    // The drain of a retired kid would give the job only 1 s.
    const flags = '--listen 127.0.0.1:0 --min-spare 0 --idle-timeout 100ms --leave-timeout 2s'
    const run = new CliRun(t, [...flags.split(' '), ...handler], { env: { DELAY_MS: '4000' } })
    await run.ready()
    const answers = await Promise.all(Array.from({ length: 4 }, () => run.exchange()))
    t.strictSame(answers, Array(4).fill('ok'))
    await waitUntil(() => run.kids.length === 0, 'the pool to be empty')
    await run.stop(t)
    t.strictSame(outcomeOf(run), Array(4).fill('stored'))
  })

  void t.test('handler: recycled kids with a forgotten timer do not pile up', async (t) => {
    const run = await start(t, { DELAY_MS: '120000' }, ['--max-connections', '1'])
    for (let i = 0; i < 5; i++) t.equal(await run.exchange(), 'ok')
    await run.logged(/unfinished background work/, 4)
    await waitUntil(() => run.kids.length === 2, 'one serving and one draining kid')
    await run.stop(t)
  })
})
