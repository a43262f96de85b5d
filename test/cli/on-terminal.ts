/** A terminal with a program on it: what it shows, and what a user types there. */

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { until } from '../harness/processes.js'
import { command } from '../harness/started.js'

/** The command, for a line of the shell. */
export const preforkd = `'${process.execPath}' '${command}'`

/** Its arguments are those of Linux. */
const program = ['script', '-qefc'] as const

/** For `skip`. */
export const noTerminal =
  spawnSync(program[0], [program[1], 'tty', '/dev/null']).status !== 0 && 'needs script'

export class Terminal {
  readonly process: ChildProcess
  /** Its exit code, once it has ended. */
  readonly ended: Promise<unknown>
  shown = ''

  constructor(t: Test, line: string, cwd = process.cwd()) {
    this.process = spawn(program[0], [program[1], line, '/dev/null'], {
      cwd,
      env: { PATH: process.env.PATH, NODE_OPTIONS: '', TERM: 'xterm', SHELL: '/bin/sh' },
    })
    this.process.stdout?.setEncoding('utf8').on('data', (text) => {
      this.shown += text
    })
    this.ended = new Promise((resolve) => this.process.once('close', resolve))
    t.teardown(() => this.hangUp())
  }

  /** Settles once this is shown that was not there when something was typed last. */
  sees(pattern: RegExp): Promise<void> {
    return until(() => pattern.test(this.shown), `${pattern} on the terminal`)
  }

  type(keys: string): void {
    this.shown = ''
    this.process.stdin?.write(keys)
  }

  /** Nobody has its other end any more. */
  hangUp(): void {
    this.process.kill('SIGKILL')
  }
}
