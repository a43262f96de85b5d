/** Stand-ins for what a service does to its process, so that tests can share theirs. */

import childProcess, { type SpawnOptions } from 'node:child_process'
import { EventEmitter } from 'node:events'
import tty from 'node:tty'
import type { Test } from 'tap'
import { binding } from '../../../../../src/system/binding.js'
import { close, writeText } from '../../../../../src/system/descriptors.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { firstFakePid } from '../../../parent/fake-proc.js'
import { nextTurn, waitSomeTurns } from '../../../system/observe.js'

/** Diverts the signal handlers of this process to the returned emitter, and hides its terminal. */
export function divertSignals(t: Test): EventEmitter {
  const signals = new EventEmitter()
  const divert = (method: 'on' | 'off') => (event: string, listener: () => void) =>
    EventEmitter.prototype[method].call(/^SIG/.test(event) ? signals : process, event, listener)
  replaceProperties(t, process, { on: divert('on'), off: divert('off') })
  replaceProperties(t, tty, { isatty: () => false })
  // A service removes its handlers in the turn after it has stopped.
  t.teardown(nextTurn)
  return signals
}

/** A new parent that does only what the test tells it to. */
export class FakeChild extends EventEmitter {
  pid: number | undefined = firstFakePid
  isReferenced = true
  readonly signals: string[] = []
  readonly options: SpawnOptions
  /** Its copies of the answer pipe and of the socket. */
  #fds: number[]

  constructor(options: SpawnOptions) {
    super()
    this.options = options
    this.#fds = (options.stdio as number[]).slice(-2).map((fd) => binding.duplicate(fd, 3))
  }

  /** The decoded PREFORKD_BEQUEST. */
  get handover() {
    return JSON.parse(this.options.env?.PREFORKD_BEQUEST ?? '')
  }

  kill(signal: string): boolean {
    return this.signals.push(signal) > 0
  }

  ref(): void {
    this.isReferenced = true
  }

  unref(): void {
    this.isReferenced = false
  }

  answer(text: string): void {
    writeText(this.#fds[0] as number, text)
  }

  exit(code: number | null, signal: string | null = null): void {
    this.closeFds()
    this.emit('exit', code, signal)
  }

  closeFds(): void {
    for (const fd of this.#fds.splice(0)) close(fd)
  }
}

/** Makes `spawn` create a FakeChild, and returns the list of them. */
export function fakeSpawn(t: Test): FakeChild[] {
  const children: FakeChild[] = []
  const spawn = (_program: string, _args: string[], options: SpawnOptions) => {
    const child = new FakeChild(options)
    children.push(child)
    return child
  }
  replaceProperties(t, childProcess, { spawn })
  t.teardown(async () => {
    for (const child of children) child.closeFds()
    // Our ends close when they read EOF.
    await waitSomeTurns()
  })
  return children
}

/** Tracks a promise: `outcome` is `pending`, `resolved` or the message of its error. */
export function track(promise: Promise<unknown>): { outcome: string } {
  const tracked = { outcome: 'pending' }
  promise.then(
    () => Object.assign(tracked, { outcome: 'resolved' }),
    (error: Error) => Object.assign(tracked, { outcome: error.message }),
  )
  return tracked
}
