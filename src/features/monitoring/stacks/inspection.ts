/**
 * Opens a kid's inspector for `ctl profile`, `heap` and `record`, and closes it again. Each kid has
 * a KidInspector, which is idle until it is used.
 */

import pTimeout from 'p-timeout'
import { explainUnmetRequirements, probeHost } from '../../../parent/server/degradations.js'
import { InspectorClient } from '../../../system/processes/inspector-client.js'
import { inspectorSignal } from '../../../system/processes/inspector-signal.js'
import { uidOfProcess } from '../../../system/processes/process.js'
import { findListenerUid } from '../../../system/sockets/listening-user.js'
import type { InspectorNotices } from './inspector-notices.js'
import type { SignaledKid } from './kid-stack.js'

/** How long the inspector may take to open. It opens when JavaScript runs, or at the next event. */
const openTimeoutMs = 2_000
/** The default time limit for a session, once the inspector is open. */
const defaultSessionTimeoutMs = 5_000
/** The parent expects only short responses, and a large message would block it. */
const maxMessageBytes = 1_048_576

/*
 * Node.js opens the inspector twice: when it interrupts JavaScript, and again on the next event
 * loop turn if it is not open then. So a blocked kid closes it only after two turns, because the
 * first may have begun already.
 */
const closeInspectorScript = `setImmediate(() => setImmediate(() => {
  // The next time it is to get any free port again.
  process.debugPort = 0
  process._debugEnd()
}))`

export class KidInspector {
  readonly #kid: SignaledKid
  readonly inspectorNotices: InspectorNotices
  /**
   * The inspector's last address. It is still open there if the kid's event loop has not turned
   * since.
   */
  #address: string | undefined
  /** Whether the inspector is in use. */
  isBusy = false
  /**
   * The kid was not signaled: its flags forbid the inspector, it has only just started, or this
   * host lacks what it takes to signal it safely.
   */
  #cannotBeSignalled = false
  /** The kid has waited for the parent to disconnect, so another connection would delay its exit. */
  #isKidExiting = false

  constructor(kid: SignaledKid, inspectorNotices: InspectorNotices) {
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
        if (!(await requestClose(client)) && !this.#isKidExiting) void this.#closeInspector()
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
    this.#cannotBeSignalled = !this.#kid.signalIfHandled(inspectorSignal)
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
    if (client !== undefined) await requestClose(client)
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

/**
 * Makes the kid close its inspector as soon as its event loop turns. Returns false if the
 * connection ended before the kid had confirmed that. Never rejects.
 */
export async function requestClose(client: InspectorClient): Promise<boolean> {
  try {
    await client.call('Runtime.evaluate', { expression: closeInspectorScript, silent: true })
    // If a close frame arrives during `process._debugEnd()`, Node.js frees the connection twice.
    client.terminate()
    return true
  } catch {
    client.close()
    return false
  }
}
