/** Imaginary processes that appear in /proc and receive signals, for the duration of one test. */

import fs from 'node:fs'
import type { Test } from 'tap'
import { replaceProperties } from '../../support/harness/replace.js'

/** Beyond the kernel's highest pid, so that no real process has one of these. */
export const firstFakePid = 5_000_000

export class FakeProcess {
  state = 'S'
  /** The state of each thread after the main one. */
  threads: string[] = []
  /** The pids that its last thread has started. */
  children: number[] = []
  startedAt = 1
  cpuMs = 0
  /** Undefined on a kernel without /proc/PID/schedstat. */
  schedstat: { ranMs: number; waitedMs: number } | undefined
  tracer = 0
  ignoresSigterm = false
  /** The signals that it has received, without the probes (signal 0). */
  readonly signals: string[] = []

  constructor(
    readonly pid: number,
    public group: number,
  ) {}

  readFile(path: string): string {
    const [, thread = 0, name] = /^(?:task\/(\d+)\/)?(.*)$/.exec(path) ?? []
    const { schedstat, threads } = this
    if (name === 'status') return `TracerPid:\t${this.tracer}\n`
    if (name === 'children') return Number(thread) === threads.length ? this.children.join(' ') : ''
    if (name === 'schedstat') {
      return schedstat === undefined ? '' : `${schedstat.ranMs * 1e6} ${schedstat.waitedMs * 1e6} 1`
    }
    const state = [this.state, ...threads][Number(thread)]
    const fields = { 0: state, 2: this.group, 11: this.cpuMs / 10, 19: this.startedAt }
    return `${this.pid} (fake) ${Object.assign(Array(22).fill(0), fields).join(' ')}`
  }
}

export class FakeProc {
  readonly processes = new Map<number, FakeProcess>()
  #nextPid = firstFakePid

  constructor(t: Test) {
    const { readFileSync, readdirSync } = fs
    const find = (path: string) => {
      const [, pid, rest = ''] = /^\/proc\/(\d+)\/(.*)/.exec(path) ?? []
      return { found: this.processes.get(Number(pid)), rest }
    }
    replaceProperties(t, fs, {
      readFileSync: (path: string, encoding: 'utf8') => {
        const { found, rest } = find(String(path))
        return found?.readFile(rest) ?? readFileSync(path, encoding)
      },
    })
    replaceProperties(t, fs, {
      readdirSync: (path: string, encoding: 'utf8') => {
        const { found } = find(String(path))
        return found ? Object.keys([found.state, ...found.threads]) : readdirSync(path, encoding)
      },
    })
    replaceProperties(t, process, {
      kill: (target: number, signal: string | 0) => this.#kill(target, signal),
    })
  }

  /** Starts a process, in the group of its `parent` unless it is detached. */
  spawn(parent?: FakeProcess, { detached = false } = {}): FakeProcess {
    const pid = this.#nextPid++
    const child = new FakeProcess(pid, detached ? pid : (parent?.group ?? pid))
    this.processes.set(pid, child)
    parent?.children.push(pid)
    return child
  }

  exit({ pid }: FakeProcess): void {
    this.processes.delete(pid)
  }

  #kill(target: number, signal: string | 0): true {
    const receivers = [...this.processes.values()].filter(
      ({ pid, group }) => target === pid || target === -group,
    )
    if (receivers.length === 0) throw new Error('ESRCH')
    if (signal === 0) return true
    for (const receiver of receivers) {
      receiver.signals.push(signal)
      if (signal === 'SIGKILL' || !receiver.ignoresSigterm) this.exit(receiver)
    }
    return true
  }
}
