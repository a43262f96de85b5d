/**
 * The new parent's side of an upgrade: claims the inherited listeners, and notifies the old parent
 * when it is up.
 */

import { UsageError } from '../../../common/errors.js'
import { sendsLossReports } from '../../../compat/handover.js'
import { formatListenAddress } from '../../../options/listen-address.js'
import type { KeyedListener, Handover as Left } from '../../../parent/loop/features.js'
import { binding } from '../../../system/binding.js'
import { close, setCloseOnExec, write, writeText } from '../../../system/descriptors.js'
import type { Listener } from '../../../system/sockets/listeners.js'
import { isSameFileAtPath } from '../../../system/sockets/socket-file.js'
import { decodeHandover, firstInheritedFd, handoverVariable } from './handover-format.js'

/** The line that the new parent writes when it is up. */
export const newParentUpLine = 'up\n'

/** The listeners and state that the old parent has handed over. */
export class Handover implements Left {
  /** The number for this parent's first kid. */
  readonly firstKid: number
  readonly workers: number
  readonly schedule: object | undefined
  readonly #answerFd: number
  #socketFd: number | undefined
  #unclaimedListeners: readonly KeyedListener[]
  /**
   * Callbacks that take ownership of the claimed listeners, unless the old parent did not own them
   * either.
   */
  readonly #ownershipCallbacks: (() => void)[] = []

  /** Use `take`, which creates one from this process's environment. */
  constructor(
    left: readonly KeyedListener[],
    answerFd: number,
    socketFd?: number,
    firstKid = 1,
    workers = 0,
    schedule?: object,
  ) {
    this.schedule = schedule
    this.workers = workers
    this.firstKid = firstKid
    this.#unclaimedListeners = left
    this.#answerFd = answerFd
    this.#socketFd = socketFd
  }

  /**
   * Takes the handover from the environment, once. Returns undefined if this process was not
   * started by an upgrade.
   * @throws UsageError if the variable does not match this process's descriptors, or if a later
   * release wrote it, which is also reported to the old parent; no descriptor is changed
   */
  static take(env: NodeJS.ProcessEnv): Handover | undefined {
    const text = env[handoverVariable]
    delete env[handoverVariable]
    if (text === undefined) return undefined
    const { left, answerFd, socketFd, refusal, firstKid, workers, schedule } = decodeHandover(text)
    if (refusal !== undefined) {
      write(answerFd, Buffer.from(refusal))
      throw new UsageError(refusal)
    }
    const fds = [...left.map(({ listener }) => listener.fd), answerFd, socketFd ?? answerFd]
    for (const fd of fds) setCloseOnExec(fd)
    return new Handover(left, answerFd, socketFd, firstKid, workers, schedule)
  }

  /**
   * Returns the listeners that were opened for the address `key`, and any that listen on exactly
   * that address, because the old options may have spelled it differently, e.g. as a bare port.
   * Each listener is returned only once, and not if its socket file is gone, since no client could
   * reach it. `name` renames them.
   *
   * Until `answer`, the listeners are only borrowed: if this parent fails, it must not shut them
   * down or unlink them.
   */
  claim(key: string, name?: string): Listener[] {
    const isClaimed = ({ key: listenerKey, listener: { address, file } }: KeyedListener) =>
      (listenerKey === key || formatListenAddress(address) === key) &&
      (file === undefined || isSameFileAtPath(file))
    const claimedListeners = this.#unclaimedListeners.filter(isClaimed)
    this.#unclaimedListeners = this.#unclaimedListeners.filter(
      (each) => !claimedListeners.includes(each),
    )
    return claimedListeners.map(({ listener }) => {
      const nameFields = name === undefined ? {} : { name, address: { ...listener.address, name } }
      const borrowedListener = { ...listener, ...nameFields, inherited: true }
      this.#ownershipCallbacks.push(() => {
        borrowedListener.inherited = listener.inherited
      })
      return borrowedListener
    })
  }

  /**
   * Claims all remaining listeners, because the kids' programs reveal only later which ones they
   * need.
   */
  claimAll(): KeyedListener[] {
    const keys = new Set(this.#unclaimedListeners.map(({ key }) => key))
    return [...keys].flatMap((key) => this.claim(key).map((listener) => ({ key, listener })))
  }

  /**
   * Returns the socket to the old parent, which the caller must close. Undefined if there is none
   * or it was already taken.
   */
  takeSocket(): number | undefined {
    const fd = this.#socketFd
    this.#socketFd = undefined
    return fd
  }

  /** Returns a descriptor on which the old parent reports its lost log lines, if it does. */
  openLossReports(): number | undefined {
    if (!sendsLossReports(this.#answerFd)) return undefined
    const fd = binding.duplicate(this.#answerFd, firstInheritedFd)
    return fd < 0 ? undefined : fd
  }

  /**
   * Reports that this parent is up, takes ownership of the claimed listeners, and closes the
   * others.
   */
  answer(): void {
    for (const takeOwnership of this.#ownershipCallbacks) takeOwnership()
    // If the old parent has died, the write fails harmlessly.
    writeText(this.#answerFd, newParentUpLine)
    this.discard()
  }

  /**
   * Closes everything that was not claimed. `reason`, if given, is sent to the old parent as the
   * cause of a failure.
   */
  discard(reason?: string): void {
    // A pipe write of up to 4 KiB is atomic. If the old parent is gone, the error is irrelevant.
    if (reason !== undefined) write(this.#answerFd, Buffer.from(reason.slice(0, 1_000)))
    close(this.#answerFd)
    const socketFd = this.takeSocket()
    if (socketFd !== undefined) close(socketFd)
    for (const { listener } of this.#unclaimedListeners) close(listener.fd)
    this.#unclaimedListeners = []
  }
}
