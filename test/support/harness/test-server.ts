/**
 * Runs a test against an in-process server, and checks afterwards that nothing leaked and the
 * counters add up.
 */

import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { pino } from 'pino'
import {
  createPreforker,
  type Preforker,
  type PreforkerEvents,
  type PreforkerOptions,
} from 'preforkd'
import { type Test, test } from 'tap'
import { kidEventPrefix, logEvents } from '../../../src/common/log-events.js'
import { Client, type ClientOptions, type ConnectionOutcome } from '../clients/tcp.js'
import { reservePortBlock, shortTempDirectory } from './addresses.js'
import { checkFinalStatus, findUnreaped, isQuiescent } from './final-checks.js'
import { posixSkipReason } from './posix-only.js'
import { isAlive, listOpenFds, waitUntil, withTimeout } from './processes.js'
import { fixture, type LogLine } from './test-process.js'
import { unexpectedWarnings } from './unexpected-warnings.js'

export { fixture, type LogLine }

/** A test's expectations, passed along with the server's options. */
export interface Expectations {
  /**
   * Each pattern must match a line at level warn or above. Such a line that matches neither these
   * nor `mayLog` fails the test.
   */
  readonly logs?: readonly RegExp[]
  readonly mayLog?: readonly RegExp[]
  /** The test leaves connections or orders open, so do not wait for them to end. */
  readonly unfinished?: boolean
}

export type ServerOptions = PreforkerOptions & Expectations

/** A server event with its timestamp. */
export type RecordedEvent<Name extends keyof PreforkerEvents> = {
  at: number
} & (PreforkerEvents[Name] extends [infer Payload] ? Payload : unknown)

const recordedEventNames = [
  'ready',
  'spawn',
  'idle',
  'order',
  'done',
  'cut',
  'skip',
  'kill',
  'gone',
  'overload',
  'shed',
  'lost',
  'stop',
] as const satisfies readonly (keyof PreforkerEvents)[]

/**
 * The options for a server whose kids are a third-party program, from test/support/fixtures/kids.
 */
export function foreignKidOptions(
  name: string,
  env: Record<string, string> = {},
): PreforkerOptions {
  return { kid: [process.execPath, fixture(`kids/${name}.js`)], env }
}

/** The options for a handler from test/support/fixtures/handlers. */
export function handlerOptions(name: string): PreforkerOptions {
  return { handler: fixture(`handlers/${name}.js`) }
}

/** A short enough path for a Unix socket, in a directory that is removed after the test. */
export function socketPath(t: Test): string {
  return join(shortTempDirectory(t), 's')
}

// libuv opens a spare fd with a process's first stream, and keeps it. Trigger that now, so that it
// does not look like a leak.
createServer().listen(0, '127.0.0.1').close()

/** A server under test. */
export class TestServer {
  readonly server: Preforker
  readonly log: LogLine[] = []
  readonly pids = new Map<number, number>()
  readonly #events: { name: string; at: number; payload: object }[] = []
  readonly #clients: Client[] = []
  readonly #expectations: Expectations
  readonly #initialFds = listOpenFds()
  readonly #warnings: Error[] = []
  readonly #onWarning = (warning: Error) => {
    // Another test file in this process may use node:test's mock timers.
    if (!warning.message.includes('MockTimers')) this.#warnings.push(warning)
  }

  constructor({ logs = [], mayLog = [], unfinished = false, ...options }: ServerOptions) {
    this.#expectations = { logs, mayLog, unfinished }
    const log = pino(
      { level: 'debug', base: null },
      { write: (line) => void this.log.push(JSON.parse(line) as LogLine) },
    )
    this.server = createPreforker({
      listen: '127.0.0.1:0',
      log,
      logLevel: 'debug',
      ...options,
    })
    for (const name of recordedEventNames) {
      this.server.on(name, (payload: object = {}) => {
        this.#events.push({ name, at: performance.now(), payload })
      })
    }
    this.server.on('spawn', ({ kid, pid }) => this.pids.set(kid, pid))
    process.on('warning', this.#onWarning)
  }

  /** The events with this name so far. */
  seen<Name extends keyof PreforkerEvents>(name: Name): RecordedEvent<Name>[] {
    return this.#events
      .filter((event) => event.name === name)
      .map(({ at, payload }) => ({ at, ...payload }) as unknown as RecordedEvent<Name>)
  }

  /**
   * Waits until `count` matching events have been emitted, including past ones. Returns the last.
   */
  async event<Name extends keyof PreforkerEvents>(
    name: Name,
    matches: (event: RecordedEvent<Name>) => boolean = () => true,
    count = 1,
  ): Promise<RecordedEvent<Name>> {
    const findMatches = () => this.seen(name).filter(matches)
    await this.until(() => findMatches().length >= count, `${count} events '${name}'`)
    return findMatches()[count - 1] as RecordedEvent<Name>
  }

  /** Waits until `done` returns true, checking after every turn of the parent. */
  until(done: () => boolean, what = String(done), milliseconds?: number): Promise<void> {
    if (done()) return Promise.resolve()
    let check = () => {}
    const satisfied = new Promise<void>((resolve) => {
      check = () => done() && resolve()
      // No turn follows the last events, so check on those too.
      this.server.on('round', check).on('stop', check).on('gone', check)
    })
    return withTimeout(satisfied, what, milliseconds).finally(() =>
      this.server.off('round', check).off('stop', check).off('gone', check),
    )
  }

  /** Waits until `count` log lines match. Returns the last of them. */
  async logged(pattern: RegExp, count = 1): Promise<LogLine> {
    const findRecord = () => this.log.filter(({ msg }) => pattern.test(msg))[count - 1]
    // Poll, because the output of kids is logged without a turn of the parent.
    await waitUntil(() => findRecord() !== undefined, `a log line like ${pattern}`)
    return findRecord() as LogLine
  }

  /** Opens a client connection. */
  client(options: ClientOptions = {}, listener = 0): Client {
    const client = new Client(this.server.addresses[listener], options)
    this.#clients.push(client)
    return client
  }

  /** Opens a connection, and resolves with its outcome when it has ended. */
  exchange(options: ClientOptions = {}, listener = 0): Promise<ConnectionOutcome> {
    return this.client(options, listener).outcome
  }

  get counters() {
    return this.server.status().counters
  }

  /**
   * Waits for the counters to match, then asserts them. A client may see its connection end before
   * the parent does.
   */
  async assertCounters(t: Test, expected: Partial<TestServer['counters']>): Promise<void> {
    const hasExpectedCounters = () =>
      Object.entries(expected).every(
        ([name, count]) =>
          typeof count !== 'number' || this.counters[name as keyof typeof expected] === count,
      )
    // Ignore the timeout: the assertion shows the actual values.
    await this.until(hasExpectedCounters, 'the counters').catch(() => {})
    t.match(this.counters, expected)
  }

  /** The pid of a kid that was spawned. */
  pid(kid: number): number {
    const pid = this.pids.get(kid)
    if (pid === undefined) throw new Error(`kid ${kid} was never spawned`)
    return pid
  }

  /** The pids of the kids in the server's status. */
  get livePids(): number[] {
    return this.server.status().kids.map(({ pid }) => pid as number)
  }

  /** Stops the server, then runs the checks that apply to every test. */
  async close(t: Test): Promise<void> {
    for (const client of this.#clients) await client.drop()
    if (!this.#expectations.unfinished)
      await this.#waitUntilQuiescent().catch((error) => t.fail(error))
    await withTimeout(
      this.server.stop({ graceful: false }).catch(() => {}),
      'the server to stop',
    )
    process.off('warning', this.#onWarning)
    const status = this.server.status()
    const { phase, counters, listeners } = status
    t.ok(['stopped', 'new'].includes(phase), `the server has stopped: ${phase}`)
    t.strictSame(checkFinalStatus(status), [], 'the final status is consistent')
    t.strictSame([...this.pids.values()].filter(isAlive), [], 'no kid is left')
    t.strictSame(await findUnreaped(process.pid), [], 'no zombie is left')
    t.equal(this.seen('order').length, counters.orders, 'every order was emitted exactly once')
    // The fds of clients and of kids' output close shortly after they end.
    const countExtraFds = () => listOpenFds().length - this.#initialFds.length
    await waitUntil(() => countExtraFds() <= 0, 'descriptors to be closed').catch(() => {})
    // There may be fewer than before, if fds of earlier tests closed only now.
    if (countExtraFds() > 0)
      t.strictSame(listOpenFds(), this.#initialFds, 'no file descriptor has leaked')
    for (const { address } of listeners) {
      if (address.startsWith('unix:'))
        t.notOk(existsSync(address.slice(5)), 'no socket file is left')
    }
    this.#checkLog(t)
    t.strictSame(this.#warnings, [], 'Node.js emitted no warning')
  }

  /** Waits until kids have reported all their connections and orders. */
  #waitUntilQuiescent(): Promise<void> {
    return this.until(() => {
      const status = this.server.status()
      return (
        status.phase !== 'running' ||
        (isQuiescent(status) && !status.kids.some((kid) => kid.booked))
      )
    }, 'nothing to be held or ordered')
  }

  #checkLog(t: Test): void {
    const { logs = [], mayLog = [] } = this.#expectations
    const warnings = this.log.filter(({ level }) => level >= 40).map(({ msg }) => msg)
    for (const pattern of logs) {
      t.ok(
        warnings.some((msg) => pattern.test(msg)),
        `the log warns of ${pattern}`,
        warnings.some((msg) => pattern.test(msg)) ? {} : { bad: warnings },
      )
    }
    const unexpectedMessages = unexpectedWarnings(this.log, [...logs, ...mayLog]).map(
      ({ msg, err }) => (err === undefined ? msg : `${msg} ${JSON.stringify(err)}`),
    )
    t.strictSame(unexpectedMessages, [], 'the log has no unexpected warning')
    // Newlines in the output of kids appear escaped, so check for both forms.
    const multilineMessages = this.log.map(({ msg }) => msg).filter((msg) => /\n|\\x0a/.test(msg))
    t.strictSame(multilineMessages, [], 'each message is one line')
    t.strictSame(this.log.filter(lacksKnownEvent), [], "each of preforkd's lines has a known event")
  }
}

/** The events of an app are its own business. */
function lacksKnownEvent({ event, stream }: LogLine): boolean {
  const hasKidPrefix = String(event).startsWith(kidEventPrefix)
  const isKnown = logEvents.some((name) => name === event)
  return stream === undefined ? hasKidPrefix || !isKnown : hasKidPrefix && !isKnown
}

/** Defines a test with a started server, which is always stopped and checked afterwards. */
export function withServer(
  title: string,
  options: ServerOptions | ((t: Test) => ServerOptions),
  body: (t: Test, served: TestServer) => Promise<void>,
): void {
  withNewServer(title, options, async (t, served) => {
    await withTimeout(served.server.start(), 'the server to start')
    await body(t, served)
  })
}

/** Like `withServer`, once with the default round and once with the classic round. */
export const withServerInBothRounds: typeof withServer = (title, options, body) => {
  withServer(title, options, body)
  withServer(
    `${title} (classic round)`,
    (t) => ({
      ...(typeof options === 'function' ? options(t) : options),
      maxOrders: 1,
      lateAfter: 'never',
      // The default would kill a kid that a busy machine delays.
      acceptTimeout: '20s',
    }),
    body,
  )
}

/** Like `withServer`, but the test body starts the server. */
export function withNewServer(
  title: string,
  options: ServerOptions | ((t: Test) => ServerOptions),
  body: (t: Test, served: TestServer) => Promise<void>,
): void {
  void test(title, { skip: posixSkipReason(title) }, async (t) => {
    // Its fd would look like a leak if the test were the first to ask for a port.
    await reservePortBlock()
    const testServer = new TestServer(typeof options === 'function' ? options(t) : options)
    try {
      await body(t, testServer)
    } catch (error) {
      // The log explains a timeout better than the error does.
      t.comment(testServer.log.map(({ level, msg }) => `${level} ${msg}`).join('\n'))
      t.comment(JSON.stringify(testServer.server.status()))
      throw error
    } finally {
      await testServer.close(t)
    }
  })
}
