/** Starts the programs of a scenario that needs no network but the loopback of its namespace. */

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { findProgram } from '../../support/harness/peers.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import type { RequestSource } from './losses.js'

/** Third-party servers can take long to start on a busy machine. */
export const startTimeoutMs = 120_000

/** Starts an installed program. Its home is the namespace's private /run. */
export function startProgram(name: string, args: readonly string[]): TestProcess {
  const options = { env: { HOME: '/run' }, timeoutMs: startTimeoutMs }
  return new TestProcess([findProgram(name) ?? name, ...args], options)
}

/** A server whose app records its requests as app.mjs does. */
export class LocalServer extends TestProcess implements RequestSource {
  readonly #folder: string

  constructor(
    readonly name: string,
    args: readonly string[],
  ) {
    const folder = `/run/${name}`
    mkdirSync(folder)
    writeFileSync(`${folder}/begun`, '')
    const options = { env: { HOST_FOLDER: folder }, timeoutMs: startTimeoutMs }
    super([process.execPath, cliPath, '--name', name, ...args], options)
    this.#folder = folder
  }

  /** Writes the file that new kids read their release from. */
  deploy(contents: string): void {
    writeFileSync(`${this.#folder}/release`, contents)
  }

  startedRequests(): number[] {
    return readFileSync(`${this.#folder}/begun`, 'latin1').split('\n').filter(Boolean).map(Number)
  }
}
