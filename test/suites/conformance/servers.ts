/** Starts the same app in two separate processes: standalone, and under preforkd. */

import { fileURLToPath } from 'node:url'
import { portOf } from '../../support/clients/tcp.js'
import { stopAndCheck } from '../../support/harness/final-checks.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'

export const appNames = ['function', 'early', 'express', 'fastify', 'koa'] as const
export type AppName = (typeof appNames)[number]

const plainScript = fileURLToPath(new URL('plain.js', import.meta.url))
/**
 * One kid, so that clients are served in turn, with enough slots for a whole batch of probes (see
 * send.ts).
 */
const poolFlags = ['--kids', '1', '--slots', '256']
/** The same timeout as in plain.js. */
const keepAliveFlags = ['--keep-alive-timeout', '60s']

/** Flags of Node.js for the process that runs the app, in both servers. */
export const nodeFlags: string[] = []

export class AppServer extends TestProcess {
  /** Starts the app standalone. */
  static plain(app: AppName): AppServer {
    return new AppServer([process.execPath, ...nodeFlags, plainScript, appPath(app)], {
      inherits: { 3: 'ipc' },
    })
  }

  /** Starts the app under preforkd. */
  static preforkd(app: AppName): AppServer {
    const args = ['--protocol', 'http', '--handler', appPath(app), '--listen', '127.0.0.1:0']
    return new AppServer([
      process.execPath,
      cliPath,
      ...nodeFlags,
      ...args,
      ...poolFlags,
      ...keepAliveFlags,
    ])
  }

  get port(): number {
    return portOf(this.address())
  }

  /**
   * Stops the server, and throws if the stop was not clean. No client input may crash a kid or
   * cause a log line.
   */
  async stop(): Promise<void> {
    const problems = await stopAndCheck(this)
    if (problems.length > 0)
      throw new Error([this.process.spawnargs.join(' '), ...problems, this.outputTail].join('\n'))
  }
}

/** Waits until both servers are ready, calls `use`, and always stops both. */
export async function withServers<T>(
  both: readonly [AppServer, AppServer],
  use: (one: AppServer, other: AppServer) => Promise<T>,
): Promise<T> {
  try {
    for (const server of both) await server.ready()
    return await use(...both)
  } finally {
    await Promise.all(both.map((server) => server.stop()))
  }
}

function appPath(app: AppName): string {
  return fileURLToPath(new URL(`apps/${app}.js`, import.meta.url))
}
