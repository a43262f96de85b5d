/** Finds out what a program still works on after its responses: mail, webhooks, pictures. Used when a kid is to leave. */

import { url } from 'node:inspector'
import type { Logger } from 'pino'
import { placeOf } from '../../../../system/sockets/client-name.js'
import { type Awaited, awaitedAnswers } from '../../system/awaited.js'
import { busyTime, hasBusyThread } from '../../system/busy-time.js'
import { OwnRequests } from './requests.js'
import { Timers } from './timers.js'

/** How often, in milliseconds, to look. */
const lookEvery = 50
/** If threads compute for this part of the time, the process works. Those of Node.js do not tell what they do. */
const computes = 0.2

/** Requests to the system for files, names and connections. */
const isRequest = /^FSReq|^GetAddrInfo|^QueryReq|ConnectWrap$/

/** What a program still works on, in words, and how many pieces that are. */
interface Work {
  readonly what: string
  readonly count: number
}

export class UnfinishedWork {
  /** The ports at which clients reach the program. It may listen at more later. */
  readonly #ports: ReadonlySet<number>
  readonly #timers = new Timers()
  readonly #requests = new OwnRequests()
  /** On these the program waited before its first client: for news, not for an answer. */
  readonly #before: ReadonlySet<string>
  #busy = 0
  #lookedAt = 0

  /** Call it before the first client. */
  constructor(ports: ReadonlySet<number>) {
    this.#ports = ports
    this.#before = new Set(awaitedAnswers().map(nameOf))
  }

  /**
   * Settles when nothing is left. What is left at `latest` is cut, and logged. What comes again and again, and connections that
   * wait for a next question, are no work.
   */
  async finish(latest: number, log: Logger): Promise<void> {
    const rest = await this.#restAt(latest)
    if (rest.length === 0) return
    const cut = rest.reduce((sum, { count }) => sum + count, 0)
    const names = rest.map(({ what }) => what).join(', ')
    log.warn({ cut }, `the program must end although it still works after its responses: ${names}`)
  }

  async #restAt(latest: number): Promise<Work[]> {
    for (;;) {
      // Not before: to look takes time itself.
      this.#computes()
      const since = performance.now()
      await new Promise((resolve) => setTimeout(resolve, lookEvery).unref())
      const isComputing = this.#computes()
      const left = latest - performance.now()
      const found = this.#look(Math.max(0, left), since)
      if (left <= 0 || (found.length === 0 && !isComputing)) return found
    }
  }

  /** `since`: the event loop has read all that had come by then. */
  #look(left: number, since: number): Work[] {
    const timers = this.#timers.count(left)
    const requests = process.getActiveResourcesInfo().filter((kind) => isRequest.test(kind)).length
    // The parent looks into a kid that hangs.
    const ofDebugger = Number(new URL(url() ?? 'ws://none').port)
    const awaited = [...awaitedAnswers(since), ...this.#requests.awaited]
    const answers = new Map(awaited.map((each) => [nameOf(each), each]))
    for (const [name, { localPort }] of answers) {
      if (this.#ports.has(localPort) || localPort === ofDebugger || this.#before.has(name))
        answers.delete(name)
    }
    return [
      { what: timers === 1 ? 'a timer' : `${timers} timers`, count: timers },
      { what: 'files, names or new connections', count: requests },
      ...[...answers.values()].map(({ remoteHost, remotePort }) => ({
        what: `an answer of ${placeOf(remoteHost, remotePort)}`,
        count: 1,
      })),
    ].filter(({ count }) => count > 0)
  }

  /** Whether the process has computed for much of the time since the last call. */
  #computes(): boolean {
    const now = performance.now()
    const busy = busyTime()
    const part = (busy - this.#busy) / (now - this.#lookedAt)
    this.#busy = busy
    this.#lookedAt = now
    return part > computes || hasBusyThread()
  }
}

function nameOf({ localPort, remoteHost, remotePort }: Awaited): string {
  return `${localPort} ${placeOf(remoteHost, remotePort)}`
}
