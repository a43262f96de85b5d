/** Clients that send requests at their own pace, whether or not earlier ones were answered. */

import { Agent, get } from 'node:http'
import { startArrivals } from '../../support/clients/arrivals.js'

export class Clients {
  readonly #port: number
  readonly #agent = new Agent({ keepAlive: true })
  readonly #stopFunctions: (() => void)[] = []
  readonly #open = new Set<Promise<boolean>>()
  #isStopped = false
  /** Requests that got no complete response with status 200. */
  failedCount = 0
  endedCount = 0
  /** Why requests got no response at all. */
  readonly errors: string[] = []

  constructor(port: number) {
    this.#port = port
  }

  /** Resolves with whether the response was good. */
  request(path: string, timeoutMs = 60_000, agent = this.#agent): Promise<boolean> {
    const result = new Promise<boolean>((resolve) => {
      const request = get({ host: '127.0.0.1', port: this.#port, path, agent }, (response) => {
        response.on('error', () => {}).resume()
        response.on('close', () => resolve(response.complete && response.statusCode === 200))
      })
      const timer = setTimeout(() => request.destroy(new Error('timeout')), timeoutMs)
      request.on('close', () => clearTimeout(timer))
      request.on('error', ({ message }) => {
        this.errors.push(`${message} on a ${request.reusedSocket ? 'reused' : 'new'} connection`)
        resolve(false)
      })
    }).then((isGood) => {
      this.endedCount++
      if (!isGood) this.failedCount++
      this.#open.delete(result)
      return isGood
    })
    this.#open.add(result)
    return result
  }

  /** Calls `send` `rate` times per second. Each gap varies by up to half. */
  repeat(rate: number, send: () => unknown): void {
    const nextGapMs = () => ((0.5 + Math.random()) * 1_000) / rate
    // On a busy machine, catching up on a long delay would cause the next one.
    this.#stopFunctions.push(startArrivals({ nextGapMs, firstDelayMs: 0, maxCatchUpMs: 100 }, send))
  }

  /** Starts a client that sends its next request when the last one has ended. */
  async poll(path: string): Promise<void> {
    while (!this.#isStopped && (await this.request(path)));
  }

  /** Stops sending. Requests that stay open for `graceMs` count as failed. */
  async stop(graceMs = 0): Promise<void> {
    this.#isStopped = true
    for (const stopArrivals of this.#stopFunctions) stopArrivals()
    const deadline = setTimeout(() => this.#agent.destroy(), graceMs)
    await Promise.all(this.#open)
    clearTimeout(deadline)
    this.#agent.destroy()
  }
}
