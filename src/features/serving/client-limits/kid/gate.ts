/** The one place that decides whether a client is served. */

import { firstLineOfError } from '../../../../common/errors.js'
import { slotOf } from '../../../../kid/runtime/contract.js'
import type { Kid } from '../../../../kid/runtime/handler/handler.js'
import type { Connection } from '../../../../kid/runtime/loop/connection.js'
import { isTrustedPeer, type TrustedProxies } from '../../../../options/trusted-networks.js'
import type { RefusalReason } from '../../../../protocol/notifications.js'
import { unmapIPv4 } from '../../../../system/sockets/client-name.js'
import { bufferIdOf, clientIdOf } from '../client-id.js'
import type { ConnectionLocks } from './connection-locks.js'
import type { RefusalReporter } from './refusal-reporter.js'

export class ClientGate {
  readonly #allowed: TrustedProxies | undefined
  readonly #locks: ConnectionLocks | undefined
  readonly #refusals: RefusalReporter
  #hasLoggedLockError = false

  constructor(
    allowed: TrustedProxies | undefined,
    locks: ConnectionLocks | undefined,
    refusals: RefusalReporter,
  ) {
    this.#allowed = allowed
    this.#locks = locks
    this.#refusals = refusals
  }

  /**
   * Whether the connection of `kid` may be served. If not, the caller closes it. `address` is
   * undefined for a Unix socket. `isProxyItself`: a PROXY header has named no client.
   */
  admit(kid: Kid, address: string | undefined, isProxyItself: boolean): boolean {
    const connection = slotOf(kid) as Connection | undefined
    // A warm-up request has no client. An adopted connection was admitted by the kid that has it.
    if (connection === undefined || connection.isAdopted) return true
    if (this.#allowed !== undefined && !isTrustedPeer(this.#allowed, { remoteAddress: address }))
      return this.#refuse('allowFrom', address)
    if (this.#locks === undefined || address === undefined || isProxyItself) return true
    const clientId = clientIdOf(address)
    connection.onComplete = this.#tryLock(kid, clientId)
    connection.lockLargeBuffer = () => this.#tryLock(kid, bufferIdOf(clientId))
    return connection.onComplete !== undefined || this.#refuse('maxPerClient', address)
  }

  #tryLock(kid: Kid, id: bigint): (() => void) | undefined {
    try {
      return this.#locks?.acquire(id)
    } catch (error) {
      this.#logLockError(kid, error)
      return undefined
    }
  }

  #refuse(reason: RefusalReason, address: string | undefined): false {
    this.#refusals.report(reason, address === undefined ? 'unix' : unmapIPv4(address))
    return false
  }

  #logLockError(kid: Kid, error: unknown): void {
    if (this.#hasLoggedLockError) return
    this.#hasLoggedLockError = true
    kid.log.error(
      { event: 'preforkd.connection.count_failed' },
      `maxPerClient refuses the connections that it cannot count: ${firstLineOfError(error)}`,
    )
  }
}
