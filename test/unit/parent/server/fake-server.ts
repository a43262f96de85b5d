/**
 * A real base server on a fake clock, whose kids are objects in this process. They speak the
 * protocol over real pipes, so everything that is going to happen does so within a few turns.
 */

import { setImmediate as nextTurn } from 'node:timers/promises'
import { pino } from 'pino'
import type { Test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import type { KidOutput } from '../../../../src/parent/kids/kid-output.js'
import { KidPipes } from '../../../../src/parent/kids/kid-pipes.js'
import type { KidExit, KidLauncher, LaunchEvents } from '../../../../src/parent/kids/kid-process.js'
import type { AppError } from '../../../../src/parent/kids/last-error.js'
import type { KidSpec } from '../../../../src/parent/kids/spawn/kid-spec.js'
import type { ParentFeature, ServerFeatures } from '../../../../src/parent/loop/features.js'
import type { Parent } from '../../../../src/parent/loop/parent.js'
import { Server } from '../../../../src/parent/server/server.js'
import { binding } from '../../../../src/system/binding.js'
import { close, openPipe, read, writeText } from '../../../../src/system/descriptors.js'
import { FdWatcher } from '../../../../src/system/watch.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { FakeClock, runTurns } from '../../../support/harness/fake-clock.js'
import { firstFakePid } from '../fake-proc.js'

/** Runs enough turns for the parent and its kids to finish their exchanges. */
export async function settle(): Promise<void> {
  await runTurns(30)
}

/** `resolved`, the message of the rejection, or `pending`, once the server has settled. */
export function outcomeOf(promise: Promise<unknown>): Promise<string> {
  const outcome = promise.then(
    () => 'resolved',
    (error: Error) => error.message,
  )
  return settle().then(() => Promise.race([outcome, 'pending']))
}

export class FakeKid {
  /** The commands and signals that it has received, without pings and the times of deadlines. */
  readonly received: string[] = []
  /** Whether it stays after `leave`, as if it had connections to finish. */
  isBusy = false
  /** What it has printed. As with real pipes, this is complete only some turns after its exit. */
  readonly output = {
    lastError: undefined as AppError | undefined,
    recentLines: [] as string[],
    withheldLines: [] as string[],
    releaseWithheldLines: () => {},
    shareWithWorker: () => ({ end: () => this.#flushOutput() }),
  }
  #lastWords: string | undefined
  #running: { events: LaunchEvents; watch: FdWatcher; statusFd: number } | undefined

  constructor(readonly spec: KidSpec) {}

  /** Returns a launcher that connects this kid, and then calls `onLaunch`. */
  launcher(onLaunch: () => void): KidLauncher {
    const launch: KidLauncher['launch'] = (_, parts, events) => {
      const kidFds = parts.find((part) => part instanceof KidPipes)?.unnamedFds ?? []
      const [commandFd = -1, statusFd = -1] = kidFds.map((fd) => binding.duplicate(fd, 3))
      const watch = new FdWatcher(commandFd, () => this.#readCommands(commandFd))
      watch.start()
      this.#running = { events, watch, statusFd }
      setImmediate(onLaunch)
      const signal = (name: NodeJS.Signals) => {
        this.received.push(name)
        this.exit({ signal: name })
        return true
      }
      return {
        pid: firstFakePid + this.spec.identifiers.number,
        signal,
        signalIfHandled: () => false,
      }
    }
    return { output: this.output as unknown as KidOutput, open: openPipe, launch }
  }

  send(...lines: string[]): void {
    for (const line of lines) if (this.#running) writeText(this.#running.statusFd, `${line}\n`)
  }

  exit(exit: Partial<KidExit>, lastWords?: string): void {
    if (this.#running === undefined) return
    const { events, watch, statusFd } = this.#running
    this.#running = undefined
    this.#lastWords = lastWords
    watch.close()
    setImmediate(() => {
      for (const fd of [watch.fd, statusFd]) close(fd)
      events.onExit({ code: null, signal: null, ...exit })
    })
  }

  #readCommands(fd: number): void {
    const buffer = Buffer.alloc(4_096)
    const text = buffer.toString('latin1', 0, Math.max(0, read(fd, buffer)))
    for (const command of text.match(/.+/g) ?? []) {
      if (command === 'ping') this.send('pong')
      else this.received.push(command.replace(/^(terms \d+) \d+/, '$1 AT'))
      if (command === 'leave' && !this.isBusy) this.exit({ code: 0 })
    }
  }

  async #flushOutput(): Promise<void> {
    for (let turn = 0; turn < 3; turn++) await nextTurn()
    if (this.#lastWords === undefined) return
    this.output.lastError = { kind: 'error', message: this.#lastWords, readAt: 0 }
    this.output.recentLines = [this.#lastWords]
    this.output.withheldLines = ['at main', '']
  }
}

export const comesUp = (kid: FakeKid): void => kid.send('idle 1 pings')
export const crashes = (kid: FakeKid): void => kid.exit({ code: 1 }, 'Error: no db')
export const hangs = (): void => {}

/** Creates a server with one kid and a Unix socket, and stops it after the test. */
export function createFakeServer(
  t: Test,
  given: PreforkerOptions = {},
  { hook = {}, ...features }: Partial<ServerFeatures> & { hook?: ParentFeature } = {},
) {
  const clock = new FakeClock(t)
  const directory = shortTempDirectory(t)
  /** The log lines from level info up, as `level: message`. */
  const lines: string[] = []
  const write = (line: string) => {
    const { level, msg } = JSON.parse(line)
    lines.push(`${pino.levels.labels[level]}: ${msg}`)
  }
  const defaults = {
    handler: `${directory}/h.js`,
    listen: `unix:${directory}/s`,
    kids: 1,
    slots: 1,
  }
  const options: PreforkerOptions = { ...defaults, log: pino({}, { write }), ...given }
  const server = new Server(parseOptions(options))
  const kids: FakeKid[] = []
  /** The calls of a feature's hooks, and the public events that have no kid. */
  const calls: string[] = []
  const record = (name: string) => (detail?: unknown) =>
    void calls.push(typeof detail === 'boolean' ? `${name} ${detail}` : name)
  for (const name of ['ready', 'stop', 'reloadFailed', 'startFailed'] as const) {
    server.on(name, record(`event ${name}`))
  }
  const recorder: ParentFeature = {
    beforeFirstSpawn: record('begin'),
    onReady: record('ready'),
    onReloadEnded: record('reloaded'),
    close: record('close'),
  }
  const launcherFor = (spec: KidSpec) => {
    const kid = new FakeKid(spec)
    kids.push(kid)
    return kid.launcher(() => fake.newKid(kid))
  }
  const apps = {
    launcherFor,
    onKidSpawned: () => {},
    ports: {
      beforeChange: () => [],
      describeWaitOf: () => undefined,
      waitForPorts: () => undefined,
      waitBeforeTakeover: async () => {},
    },
    listenError: undefined,
  }
  server.setFeatures({ hooks: [recorder, hook], apps, ...features })
  t.teardown(() => server.stop({ graceful: false }).catch(() => {}))
  const fake = {
    server,
    clock,
    options,
    directory,
    kids,
    lines,
    calls,
    /** What each new kid does. */
    newKid: comesUp,
    kid: (number: number) => kids[number - 1] as FakeKid,
    get parent() {
      return server.parent as Parent
    },
    /** Starts the server, and forgets the log lines and calls of the start. */
    async start(): Promise<void> {
      await server.start()
      await settle()
      lines.length = 0
      calls.length = 0
    },
    /** Advances the clock. The parent's alarm is a real timerfd, so this requests its turns. */
    async advance(durationMs: number): Promise<void> {
      for (let leftMs = durationMs; leftMs > 0; leftMs -= 500) {
        await settle()
        await clock.advanceAsync(Math.min(leftMs, 500))
        fake.parent.requestTurn()
      }
      await settle()
    },
  }
  return fake
}

export type FakeServer = ReturnType<typeof createFakeServer>
