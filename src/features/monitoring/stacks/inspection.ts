/**
 * Finds out what a kid is doing, through Node's inspector. Each kid has an Inspection, which is
 * idle until it is used.
 */

import { performance } from 'node:perf_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import pTimeout from 'p-timeout'
import type { KidProcess } from '../../../parent/kids/kid-process.js'
import { explainUnmetRequirements, probeHost } from '../../../parent/server/degradations.js'
import { InspectorClient } from '../../../system/processes/inspector-client.js'
import { uidOfProcess } from '../../../system/processes/process.js'
import { describeSyscall } from '../../../system/processes/system-call.js'
import { findListenerUid } from '../../../system/sockets/listening-user.js'
import type { InspectorNotices } from './inspector-notices.js'
import { formatFrames } from './stack-frames.js'
import { captureJsStack, resumeAndClose } from './take-stack.js'

/** How long the inspector may take to open. It opens when JavaScript runs, or at the next event. */
const openTimeoutMs = 2_000
/** How long a kid may take to pause. A kid that is waiting for events never does. */
const pauseTimeoutMs = 1_000
/** The default time limit for a session, once the inspector is open. */
const defaultSessionTimeoutMs = 5_000
/** Enough for about a thousand stack frames. A larger message would block the parent. */
const maxMessageBytes = 1_048_576

/** What a kid was doing when it was examined. */
interface InspectionResult {
  /** When it was examined, on the `performance.now` clock. */
  readonly capturedAt: number
  /** Innermost frame first; empty if no JavaScript was running or the stack could not be taken. */
  readonly stack: readonly string[]
  /** The system call that it was in, as words that follow "it was"; empty if unknown. */
  readonly call: string
}

export class KidInspector {
  readonly #kid: Pick<KidProcess, 'pid' | 'openInspector'>
  readonly inspectorNotices: InspectorNotices
  /**
   * The inspector's last address. It is still open there if the kid's event loop has not turned
   * since.
   */
  #address: string | undefined
  /** Resolves when the examination in progress ends. */
  pendingCapture: Promise<void> | undefined
  /** Whether the inspector is in use. */
  isBusy = false
  /**
   * The kid was not signaled: its flags forbid the inspector, it has only just started, or this
   * host lacks what it takes to signal it safely.
   */
  #cannotBeSignalled = false
  /** The kid has waited for the parent to disconnect, so another connection would delay its exit. */
  #isKidExiting = false
  /** The result of the last examination; undefined until one has finished. */
  lastResult: InspectionResult | undefined

  constructor(kid: Pick<KidProcess, 'pid' | 'openInspector'>, inspectorNotices: InspectorNotices) {
    this.#kid = kid
    this.inspectorNotices = inspectorNotices
  }

  /**
   * Why the inspector did not open, as words that follow a colon; empty if it will open once
   * JavaScript runs.
   */
  get whyClosed(): string {
    const { externallyOpenedAddress } = this.inspectorNotices
    if (externallyOpenedAddress !== undefined)
      return `it is already open at ${externallyOpenedAddress}`
    if (!this.#cannotBeSignalled) return ''
    const { pid } = this.#kid
    const hostReason =
      pid === undefined
        ? undefined
        : explainUnmetRequirements(['visibleKids', 'pidfd', 'signalMasks'], probeHost(pid))
    return hostReason ?? 'Node.js does not allow it'
  }

  /**
   * Finds out what the kid is doing. Never rejects and never takes long. Does nothing while the
   * inspector is in use.
   */
  captureActivity(): Promise<void> {
    if (this.pendingCapture === undefined && !this.isBusy) {
      this.pendingCapture = this.#inspectKid().finally(() => {
        this.pendingCapture = undefined
      })
    }
    return this.pendingCapture ?? Promise.resolve()
  }

  async #inspectKid(): Promise<void> {
    const capturedAt = performance.now()
    // Let the current turn finish checking all kids. Loading the client takes 15 ms the first time.
    await nextTurn()
    const frames = await this.withInspector((client) =>
      captureJsStack(client, pauseTimeoutMs),
    ).catch(() => undefined)
    const { pid } = this.#kid
    const syscall = frames === undefined && pid !== undefined ? describeSyscall(pid) : undefined
    this.lastResult = { capturedAt, stack: formatFrames(frames ?? []), call: syscall ?? '' }
  }

  /**
   * Calls `action` with an inspector client, for at most `timeoutMs`. Resolves with undefined if
   * the inspector does not open now.
   * @throws SystemError
   */
  async withInspector<Result>(
    action: (client: InspectorClient) => Promise<Result>,
    timeoutMs = defaultSessionTimeoutMs,
  ): Promise<Result | undefined> {
    this.isBusy = true
    try {
      const openInspector = () => this.inspectorNotices.runExclusively(() => this.#openInspector())
      const client =
        (await this.#connect(timeoutMs)) ??
        ((await openInspector()) && (await this.#connect(timeoutMs)))
      if (!client) return undefined
      return await action(client).finally(async () => {
        // A timeout or an oversized message ends the connection, but leaves the inspector open.
        if (!(await resumeAndClose(client)) && !this.#isKidExiting) void this.#closeInspector()
      })
    } finally {
      this.isBusy = false
    }
  }

  /**
   * Opens the inspector. Returns false if the kid cannot do that now; if it opens later, it is
   * closed again.
   */
  async #openInspector(): Promise<boolean> {
    this.#cannotBeSignalled = !this.#kid.openInspector()
    if (this.#cannotBeSignalled) return false
    const opened = new Promise<true>((resolve) =>
      this.inspectorNotices.expectAddress((address) => {
        this.#address = address
        resolve(true)
        if (!this.isBusy) void this.#closeInspector()
      }, this),
    )
    return pTimeout(opened, { milliseconds: openTimeoutMs, fallback: () => false })
  }

  /** Closes the inspector over a connection of its own, if it is still open. */
  async #closeInspector(): Promise<void> {
    const client = await this.#connect()
    if (client !== undefined) await resumeAndClose(client)
  }

  /**
   * Connects to the inspector's last address; undefined if it is not open there.
   *
   * A kid can print a forged inspector address. So the parent connects only to a process of the
   * kid's own user, which the kid could reach itself, and requests only a path that looks like a
   * UUID.
   */
  async #connect(timeoutMs = defaultSessionTimeoutMs): Promise<InspectorClient | undefined> {
    const address = this.#address
    const { pid } = this.#kid
    if (address === undefined || pid === undefined) return undefined
    const user = await findListenerUid(Number(new URL(address).port))
    if (user === undefined || user !== uidOfProcess(pid)) return undefined
    const session = new AbortController()
    const timer = setTimeout(() => session.abort(), timeoutMs).unref()
    this.inspectorNotices.expectClient(() => {
      this.#isKidExiting = true
      session.abort()
    })
    const client = await InspectorClient.open(address, maxMessageBytes, session.signal).catch(
      () => undefined,
    )
    void (client?.closed ?? Promise.resolve()).then(() => {
      clearTimeout(timer)
      this.inspectorNotices.onClientDisconnected()
    })
    return client
  }
}
