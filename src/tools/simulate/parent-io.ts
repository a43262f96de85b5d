/** The World of a simulated parent: its alarm, its listeners and its fake child processes. */

import type { KidNumber } from '../../core/id-types.js'
import { JournalReader } from '../../parent/kids/journal-reader.js'
import { type DescriptorOps, KidPipes } from '../../parent/kids/kid-pipes.js'
import type { KidEvents, KidProcess } from '../../parent/kids/kid-process.js'
import type { ParentIo, SpawnRequest } from '../../parent/loop/parent-io.js'
import type { ShedResult } from '../../parent/loop/shedding.js'
import { MAX_CONNECTION_COUNT } from '../../protocol/limits.js'
import { negatedErrno } from '../../system/errno.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { ConnectionOutcome, SimulatedClient } from './client.js'
import type { SimulatedKidIo } from './kid-io.js'

/** The parent's pipe fds start here, above the listener fds. There are two per kid. */
const firstPipeFd = 1_000
const never = Number.POSITIVE_INFINITY

/** The simulated kernel, as the parent uses it. */
export interface ParentKernel {
  readonly now: number
  /** The backlog of each listener. */
  readonly backlogs: readonly SimulatedClient[][]
  /** The pipes and the journal of a kid; undefined once its process has been reaped. */
  pipesOfKid(
    kid: KidNumber,
  ): Pick<SimulatedKidIo, 'commandPipe' | 'statusPipe' | 'journalBuffer'> | undefined
  /**
   * Starts a kid's process.
   * @throws SystemError
   */
  spawn(kid: KidNumber): void
  /** Wakes a kid because it has something to read, or room to write. */
  wakeKid(kid: KidNumber): void
  signal(kid: KidNumber, signal: NodeJS.Signals): void
  /** How many milliseconds a kid has waited for a CPU since the last call. */
  takeStarvedMs(kid: KidNumber): number
  isStopped(kid: KidNumber): boolean
  /** Wakes the parent now. `wakeParentAt` does so at a given time. */
  wakeParent(): void
  wakeParentAt(at: number): void
  /** Removes the process of a kid that has been reaped. */
  onKidReaped(kid: KidNumber): void
  onConnectionEnded(client: SimulatedClient, outcome: ConnectionOutcome): void
}

class FakeWatcher {
  started = false
  readonly notify: () => void

  constructor(notify: () => void) {
    this.notify = notify
  }

  start(): void {
    this.started = true
  }

  stop(): void {
    this.started = false
  }

  close(): void {
    this.started = false
  }
}

export class SimulatedParentIo implements ParentIo, DescriptorOps {
  /** Callbacks for the check phase. */
  immediates: (() => void)[] = []
  /** Kids whose status pipe has data or EOF. */
  readonly readableKids = new Set<KidNumber>()
  readonly processesByKid = new Map<KidNumber, FakeKidProcess>()
  /** When the alarm is due. */
  alarmAt = never
  readonly #kernel: ParentKernel
  readonly #watches = new Map<number, FakeWatcher>()
  #onAlarm = (): void => {}

  constructor(kernel: ParentKernel) {
    this.#kernel = kernel
  }

  /**
   * The poll phase of the event loop. Reads at most `maxBytes` at a time from each kid, and returns
   * the number of lines read.
   */
  poll(maxBytes = never): number {
    if (this.alarmAt <= this.#kernel.now) {
      this.alarmAt = never
      this.#onAlarm()
    }
    for (const [listener, { length }] of this.#kernel.backlogs.entries()) {
      const watch = length > 0 ? this.#watches.get(listener) : undefined
      if (watch?.started) watch.notify()
    }
    let lines = 0
    for (const kid of this.readableKids) lines += this.readFromKid(kid, maxBytes)
    return lines
  }

  /** Reads from one kid's status pipe, and returns the number of lines read. */
  readFromKid(kid: KidNumber, maxBytes: number): number {
    const pipe = this.#kernel.pipesOfKid(kid)?.statusPipe
    const watch = this.#watches.get(firstPipeFd + 2 * kid + 1)
    if (pipe === undefined || !watch?.started || (pipe.bufferedText === '' && !pipe.isClosed)) {
      this.readableKids.delete(kid)
      return 0
    }
    const { lineCount } = pipe
    pipe.maxReadBytes = maxBytes
    watch.notify()
    pipe.maxReadBytes = never
    return lineCount - pipe.lineCount
  }

  now(): number {
    return this.#kernel.now
  }

  setImmediate(callback: () => void): void {
    this.immediates.push(callback)
    this.#kernel.wakeParent()
  }

  alarm(onTime: () => void): ReturnType<ParentIo['alarm']> {
    this.#onAlarm = onTime
    const setAlarm = (at: number) => {
      this.alarmAt = at
      this.#kernel.wakeParentAt(at)
    }
    return { set: setAlarm, close: () => setAlarm(never) }
  }

  watch(fd: number, onReadable: (status: number) => void): FakeWatcher {
    const watcher = new FakeWatcher(() => onReadable(0))
    this.#watches.set(fd, watcher)
    return watcher
  }

  backlogLength({ fd, depthKnown }: Listener): number {
    const length = this.#kernel.backlogs[fd]?.length ?? 0
    return depthKnown ? length : Math.min(1, length)
  }

  shed({ fd }: Listener, maxCount: number): ShedResult {
    // A stop empties a backlog of unknown length this way, to count its clients.
    const fate = maxCount === MAX_CONNECTION_COUNT ? 'abandoned' : 'shed'
    return { count: this.#dropBacklog(fd, fate, maxCount) }
  }

  shutListener(): void {}

  closeListener({ fd }: Listener): void {
    this.#dropBacklog(fd, 'abandoned')
  }

  retireListener(listener: Listener): void {
    this.closeListener(listener)
  }

  /**
   * A listener that is closed this way is still open in the new parent, so its clients keep waiting
   * there.
   */
  close(fd: number): void {
    if (fd >= firstPipeFd) {
      const kid = (fd - firstPipeFd) >> 1
      this.#watches.delete(fd)
      const orders = fd % 2 === 0 ? this.#kernel.pipesOfKid(kid)?.commandPipe : undefined
      if (orders === undefined) return
      orders.isClosed = true
      this.#kernel.wakeKid(kid)
    } else if (fd >= 0) this.#dropBacklog(fd, 'handed over')
  }

  #dropBacklog(listener: number, outcome: ConnectionOutcome, maxCount = never): number {
    const droppedClients = this.#kernel.backlogs[listener]?.splice(0, maxCount) ?? []
    for (const client of droppedClients) this.#kernel.onConnectionEnded(client, outcome)
    return droppedClients.length
  }

  setNonBlocking(): void {}

  read(fd: number, buffer: Buffer): number {
    const kid = (fd - firstPipeFd) >> 1
    const pipe = this.#kernel.pipesOfKid(kid)?.statusPipe
    if (pipe === undefined) return 0
    // The kid is blocked on a full pipe, and this read makes room.
    if (pipe.bufferedText.length > pipe.capacityBytes) this.#kernel.wakeKid(kid)
    return pipe.read(buffer)
  }

  writeText(fd: number, text: string): number {
    const kid = (fd - firstPipeFd) >> 1
    const orders = this.#kernel.pipesOfKid(kid)?.commandPipe
    if (orders === undefined || orders.isClosed) return negatedErrno('EPIPE')
    const written = orders.write(text)
    if (written > 0) this.#kernel.wakeKid(kid)
    return written
  }

  spawn({ kid: { identifiers } }: SpawnRequest, on: KidEvents): KidProcess {
    const { number } = identifiers
    this.#kernel.spawn(number)
    const kidProcess = new FakeKidProcess(number, on, this, this.#kernel)
    this.processesByKid.set(number, kidProcess)
    return kidProcess as unknown as KidProcess
  }

  /** Reaps a kid that has exited. The status lines still in its pipe are read first. */
  reap(kid: KidNumber): void {
    const kidProcess = this.processesByKid.get(kid)
    this.processesByKid.delete(kid)
    this.readableKids.delete(kid)
    kidProcess?.end()
  }
}

/** The part of `KidProcess` that the parent's loop uses, with the real KidPipes but no process. */
class FakeKidProcess {
  /** The kid's number serves as its pid. */
  readonly pid: number
  readonly spawnedAt: number
  readonly pipes: KidPipes
  readonly output = { releaseWithheldLines: () => {} }
  readonly cpuStarvation: Pick<
    KidProcess['cpuStarvation'],
    'takeCpuWaitMs' | 'isStopped' | 'isTraced'
  >
  readonly #callbacks: KidEvents
  readonly #kernel: ParentKernel

  constructor(kid: KidNumber, on: KidEvents, io: SimulatedParentIo, kernel: ParentKernel) {
    this.pid = kid
    this.spawnedAt = kernel.now
    this.#callbacks = on
    this.#kernel = kernel
    const ends = { writeFd: firstPipeFd + 2 * kid, readFd: firstPipeFd + 2 * kid + 1 }
    const openPipe = (parentEnd: keyof typeof ends) => ({
      readFd: -1,
      writeFd: -1,
      [parentEnd]: ends[parentEnd],
    })
    this.pipes = new KidPipes(on, openPipe, io)
    const buffer = kernel.pipesOfKid(kid)?.journalBuffer
    if (buffer !== undefined) {
      const read = (target: Uint8Array, offset: number) => {
        target.set(new Uint8Array(buffer, offset, target.length))
        return true
      }
      this.pipes.journal = new JournalReader({ read, clockOffsetMs: 0 }, () => kernel.now)
    }
    this.pipes.start()
    this.cpuStarvation = {
      takeCpuWaitMs: () => kernel.takeStarvedMs(kid),
      isTraced: false,
      get isStopped() {
        return kernel.isStopped(kid)
      },
    }
  }

  drain(): ReturnType<KidPipes['send']> {
    return this.pipes.send('leave\n')
  }

  stopReading(): void {
    this.pipes.stopReading()
  }

  signal(signal: NodeJS.Signals): void {
    this.#kernel.signal(this.pid, signal)
  }

  async flushOutput(): Promise<void> {}

  end(): void {
    this.pipes.onReaped()
    this.#kernel.onKidReaped(this.pid)
    this.#callbacks.onExit({ code: 0, signal: null })
  }
}
