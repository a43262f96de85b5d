/** Finds out what a kid does, through the inspector of Node.js. Each kid has one; it does nothing until it is asked. */

import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import pTimeout from 'p-timeout'
import type { KidProcess } from '../../parent/kids/kid-process.js'
import { userOf } from '../../system/processes/process.js'
import { InspectorClient } from './inspector-client.js'
import type { InspectorNotices } from './inspector-notices.js'
import { tellFrames } from './stack-frames.js'
import { userListeningAt } from './system/listening-user.js'
import { callOf } from './system/system-call.js'
import { letGo, takeStack } from './take-stack.js'

/** How long, in milliseconds, the inspector may take to open: it does so when JavaScript runs, or at the next event. */
const opening = 2_000
/** How long, in milliseconds, a kid may take to stop where it is. One that waits for events never does. */
const pausing = 1_000
/** How long, in milliseconds, everything may take after the inspector has opened. */
const mostTime = 5_000
/** The longest message, in bytes: about a thousand frames. More would hold up the parent. */
const mostBytes = 1_048_576

/** What a kid did when it was asked. */
export interface Found {
  /** When it was asked, by the clock of `performance.now`. */
  readonly at: number
  /** The innermost function first; empty if no JavaScript ran, or if the stack could not be taken. */
  readonly stack: readonly string[]
  /** What else it did, in words that follow "it was"; empty if it is not known. */
  readonly call: string
}

export class Inspection {
  readonly #kid: Pick<KidProcess, 'pid' | 'openInspector'>
  readonly notices: InspectorNotices
  /** Where the inspector was open last. It still is if the event loop of the kid has not turned since. */
  #address: string | undefined
  /** Settles when the examination ends that is under way. */
  examining: Promise<void> | undefined
  /** Whether somebody uses the inspector. */
  isBusy = false
  /** Node.js does not let the kid open its inspector: by its flags, or because the kid has just begun. */
  #isRefused = false
  /** What was found last; undefined if nobody has asked yet, or if there is no answer yet. */
  found: Found | undefined

  constructor(kid: Pick<KidProcess, 'pid' | 'openInspector'>, notices: InspectorNotices) {
    this.#kid = kid
    this.notices = notices
  }

  /** Why the inspector did not open, in words that follow a colon; empty if the kid opens it once JavaScript runs. */
  get whyClosed(): string {
    const { othersAt } = this.notices
    if (othersAt !== undefined) return `it is open already, at ${othersAt}`
    return this.#isRefused ? 'Node.js does not allow it' : ''
  }

  /** Finds out what the kid does. Never rejects, and never takes long. Does nothing while somebody else uses the inspector. */
  examine(): Promise<void> {
    if (this.examining === undefined && !this.isBusy) {
      this.examining = this.#examine().finally(() => {
        this.examining = undefined
      })
    }
    return this.examining ?? Promise.resolve()
  }

  async #examine(): Promise<void> {
    const at = performance.now()
    // This turn of the event loop has looked at all kids. To load the client takes 15 ms the first time.
    await nextTurn()
    const frames = await this.use((client) => takeStack(client, pausing)).catch(() => undefined)
    const { pid } = this.#kid
    const call = frames === undefined && pid !== undefined ? callOf(pid) : undefined
    this.found = { at, stack: tellFrames(frames ?? []), call: call ?? '' }
  }

  /**
   * Lets `act` use the inspector, for at most `limit` milliseconds. Settles with undefined if it does not open now. @throws
   * SystemError
   */
  async use<Result>(
    act: (client: InspectorClient) => Promise<Result>,
    limit = mostTime,
  ): Promise<Result | undefined> {
    this.isBusy = true
    try {
      const open = () => this.notices.takeTurn(() => this.#open())
      const client =
        (await this.#connect(limit)) ?? ((await open()) && (await this.#connect(limit)))
      if (!client) return undefined
      return await act(client).finally(() => letGo(client))
    } finally {
      this.isBusy = false
    }
  }

  /** Opens the inspector. Returns false if the kid cannot do that now. If it does so later, it is closed again then. */
  async #open(): Promise<boolean> {
    this.#isRefused = !this.#kid.openInspector()
    if (this.#isRefused) return false
    const opened = new Promise<true>((resolve) =>
      this.notices.expect((address) => {
        this.#address = address
        resolve(true)
        if (!this.isBusy) void this.#connect().then((client) => client && letGo(client))
      }, this),
    )
    return pTimeout(opened, { milliseconds: opening, fallback: () => false })
  }

  /**
   * Connects to where the inspector was open last; undefined if it is not open there.
   *
   * A kid can write what looks like the address of its inspector. So the parent connects only to a program of the kid's own
   * user, where the kid could connect too, and asks it for nothing but a path that looks like a uuid.
   */
  async #connect(limit = mostTime): Promise<InspectorClient | undefined> {
    const address = this.#address
    const { pid } = this.#kid
    if (address === undefined || pid === undefined) return undefined
    const user = await userListeningAt(Number(new URL(address).port))
    if (user === undefined || user !== userOf(pid)) return undefined
    const over = new AbortController()
    const timer = setTimeout(() => over.abort(), limit).unref()
    this.notices.expectClient(() => over.abort())
    const client = await InspectorClient.open(address, mostBytes, over.signal).catch(
      () => undefined,
    )
    void (client?.closed ?? Promise.resolve()).then(() => {
      clearTimeout(timer)
      this.notices.endClient()
    })
    return client
  }
}
