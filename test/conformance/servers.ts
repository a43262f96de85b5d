/** Starts the same app in two separate processes: standalone, and under preforkd. */

import { fileURLToPath } from 'node:url'
import { portOf } from '../clients/tcp.js'
import { wrongWithStop } from '../harness/at-the-end.js'
import { command, Started } from '../harness/started.js'

export const appNames = ['function', 'early', 'express', 'fastify', 'koa'] as const
export type AppName = (typeof appNames)[number]

const plain = fileURLToPath(new URL('plain.js', import.meta.url))
/**
 * One kid, so that clients are served in turn, with enough slots for a whole batch of probes (see
 * send.ts).
 */
const room = ['--kids', '1', '--slots', '256']
/** The same timeout as in plain.js. */
const patience = ['--keep-alive-timeout', '60s']

export class Served extends Started {
  /** Starts the app standalone. */
  static plain(app: AppName): Served {
    return new Served([process.execPath, plain, pathOf(app)], { inherits: { 3: 'ipc' } })
  }

  /** Starts the app under preforkd. */
  static preforkd(app: AppName): Served {
    const args = ['--protocol', 'http', '--handler', pathOf(app), '--listen', '127.0.0.1:0']
    return new Served([process.execPath, command, ...args, ...room, ...patience])
  }

  get port(): number {
    return portOf(this.address())
  }

  /**
   * Stops the server, and throws if the stop was not clean. No client input may crash a kid or
   * cause a log line.
   */
  async stop(): Promise<void> {
    const wrong = await wrongWithStop(this)
    if (wrong.length > 0)
      throw new Error([this.process.spawnargs.join(' '), ...wrong, this.lastWords].join('\n'))
  }
}

/** Waits until both servers are ready, calls `use`, and always stops both. */
export async function withBoth<T>(
  both: readonly [Served, Served],
  use: (one: Served, other: Served) => Promise<T>,
): Promise<T> {
  try {
    for (const served of both) await served.ready()
    return await use(...both)
  } finally {
    await Promise.all(both.map((served) => served.stop()))
  }
}

function pathOf(app: AppName): string {
  return fileURLToPath(new URL(`apps/${app}.js`, import.meta.url))
}
