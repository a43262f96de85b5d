/** The world of a simulated parent: its alarm, its listeners, and the processes that it starts, which are no processes. */

import type { KidNumber } from '../../core/numbers.js'
import { type Descriptors, KidPipes } from '../../parent/kids/kid-pipes.js'
import type { KidEvents, KidProcess } from '../../parent/kids/kid-process.js'
import type { Shed } from '../../parent/loop/shedding.js'
import type { Wanted, World } from '../../parent/loop/world.js'
import { negated } from '../../system/errno.js'
import type { Listener } from '../../system/sockets/listeners.js'
import type { Client, Fate } from './client.js'
import type { Pipe } from './pipe.js'

/** The parent's ends of the pipes to its kids come behind its listeners, two for each kid. */
const firstPipe = 1_000
const never = Number.POSITIVE_INFINITY

/** What the parent shares with its kids. */
export interface Kernel {
  readonly now: number
  /** The connections that wait at each listener. */
  readonly backlogs: readonly Client[][]
  /** The pipes to a kid, and from it; undefined if its process was reaped. */
  pipesOf(kid: KidNumber): { readonly orders: Pipe; readonly statuses: Pipe } | undefined
  /** Starts a process. @throws SystemError */
  spawn(kid: KidNumber): void
  /** A kid has something to read, or room to write. */
  told(kid: KidNumber): void
  signal(kid: KidNumber, signal: NodeJS.Signals): void
  /** For how many milliseconds a process had no core since this was last asked. */
  starved(kid: KidNumber): number
  isStopped(kid: KidNumber): boolean
  /** The parent has something to do: now, or at that time. */
  asked(): void
  wake(at: number): void
  /** A dead process is removed. */
  reaped(kid: KidNumber): void
  ended(client: Client, fate: Fate): void
}

class Watched {
  started = false
  readonly hear: () => void

  constructor(hear: () => void) {
    this.hear = hear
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

export class ParentWorld implements World, Descriptors {
  /** What waits for the check phase. */
  immediates: (() => void)[] = []
  /** Kids that have written, or whose pipe has ended. */
  readonly talking = new Set<KidNumber>()
  readonly spawned = new Map<KidNumber, Spawned>()
  /** When it wants to be woken. */
  alarmAt = never
  readonly #kernel: Kernel
  readonly #watches = new Map<number, Watched>()
  #ring = (): void => {}

  constructor(kernel: Kernel) {
    this.#kernel = kernel
  }

  /** The poll phase: tells of all that has come. Kids are heard up to `piece` bytes. Returns how many lines they were. */
  poll(piece = never): number {
    if (this.alarmAt <= this.#kernel.now) {
      this.alarmAt = never
      this.#ring()
    }
    for (const [listener, { length }] of this.#kernel.backlogs.entries()) {
      const watch = length > 0 ? this.#watches.get(listener) : undefined
      if (watch?.started) watch.hear()
    }
    let lines = 0
    for (const kid of this.talking) lines += this.hear(kid, piece)
    return lines
  }

  /** Reads from one kid. */
  hear(kid: KidNumber, piece: number): number {
    const pipe = this.#kernel.pipesOf(kid)?.statuses
    const watch = this.#watches.get(firstPipe + 2 * kid + 1)
    if (pipe === undefined || !watch?.started || (pipe.text === '' && !pipe.isEnded)) {
      this.talking.delete(kid)
      return 0
    }
    const { lines } = pipe
    pipe.piece = piece
    watch.hear()
    pipe.piece = never
    return lines - pipe.lines
  }

  now(): number {
    return this.#kernel.now
  }

  setImmediate(act: () => void): void {
    this.immediates.push(act)
    this.#kernel.asked()
  }

  alarm(onTime: () => void): ReturnType<World['alarm']> {
    this.#ring = onTime
    const set = (at: number) => {
      this.alarmAt = at
      this.#kernel.wake(at)
    }
    return { set, close: () => set(never) }
  }

  watch(fd: number, onReadable: (status: number) => void): Watched {
    const watched = new Watched(() => onReadable(0))
    this.#watches.set(fd, watched)
    return watched
  }

  waiting({ fd, depthKnown }: Listener): number {
    const length = this.#kernel.backlogs[fd]?.length ?? 0
    return depthKnown ? length : Math.min(1, length)
  }

  shed({ fd }: Listener, most: number): Shed {
    return { count: this.#empty(fd, 'shed', most) }
  }

  shutListener(): void {}

  closeListener({ fd }: Listener): void {
    this.#empty(fd, 'abandoned')
  }

  retireListener(listener: Listener): void {
    this.closeListener(listener)
  }

  /** A listener that is closed like this is open elsewhere, and clients go on waiting there. */
  close(fd: number): void {
    if (fd >= firstPipe) {
      const kid = (fd - firstPipe) >> 1
      this.#watches.delete(fd)
      const orders = fd % 2 === 0 ? this.#kernel.pipesOf(kid)?.orders : undefined
      if (orders === undefined) return
      orders.isEnded = true
      this.#kernel.told(kid)
    } else if (fd >= 0) this.#empty(fd, 'handed over')
  }

  #empty(listener: number, fate: Fate, most = never): number {
    const left = this.#kernel.backlogs[listener]?.splice(0, most) ?? []
    for (const client of left) this.#kernel.ended(client, fate)
    return left.length
  }

  setNonBlocking(): void {}

  read(fd: number, buffer: Buffer): number {
    const kid = (fd - firstPipe) >> 1
    const pipe = this.#kernel.pipesOf(kid)?.statuses
    if (pipe === undefined) return 0
    // Its process waits until there is room.
    if (pipe.text.length > pipe.size) this.#kernel.told(kid)
    return pipe.read(buffer)
  }

  writeText(fd: number, text: string): number {
    const kid = (fd - firstPipe) >> 1
    const orders = this.#kernel.pipesOf(kid)?.orders
    if (orders === undefined || orders.isEnded) return negated('EPIPE')
    const written = orders.write(text)
    if (written > 0) this.#kernel.told(kid)
    return written
  }

  spawn({ kid: { numbers } }: Wanted, on: KidEvents): KidProcess {
    const { number } = numbers
    this.#kernel.spawn(number)
    const spawned = new Spawned(number, on, this, this.#kernel)
    this.spawned.set(number, spawned)
    return spawned as unknown as KidProcess
  }

  /** A process is dead. What it has said before is still heard. */
  reap(kid: KidNumber): void {
    const spawned = this.spawned.get(kid)
    this.spawned.delete(kid)
    this.talking.delete(kid)
    spawned?.end()
  }
}

/** As much of a `KidProcess` as the loop of a parent asks for: with the real pipes, but without a process. */
class Spawned {
  /** A number is as good as another. */
  readonly pid: number
  readonly bornAt: number
  readonly pipes: KidPipes
  readonly output = { release: () => {} }
  readonly starvation: Pick<KidProcess['starvation'], 'next' | 'isStopped' | 'isTraced'>
  readonly #on: KidEvents
  readonly #kernel: Kernel

  constructor(kid: KidNumber, on: KidEvents, world: ParentWorld, kernel: Kernel) {
    this.pid = kid
    this.bornAt = kernel.now
    this.#on = on
    this.#kernel = kernel
    const ends = { writeFd: firstPipe + 2 * kid, readFd: firstPipe + 2 * kid + 1 }
    const open = (ours: keyof typeof ends) => ({ readFd: -1, writeFd: -1, [ours]: ends[ours] })
    this.pipes = new KidPipes(on, open, world)
    this.pipes.start()
    this.starvation = {
      next: () => kernel.starved(kid),
      isTraced: false,
      get isStopped() {
        return kernel.isStopped(kid)
      },
    }
  }

  leave(): ReturnType<KidPipes['send']> {
    return this.pipes.send('leave\n')
  }

  ignore(): void {
    this.pipes.ignore()
  }

  signal(signal: NodeJS.Signals): void {
    this.#kernel.signal(this.pid, signal)
  }

  async lastWords(): Promise<void> {}

  end(): void {
    this.pipes.reaped()
    this.#kernel.reaped(this.pid)
    this.#on.end({ code: 0, signal: null })
  }
}
