/** An app that reports a value over a Unix socket, whose path stays the same across restarts. */

import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import type { RunOptions } from '../../support/harness/run.js'
import type { Account } from './account.js'

/** The source of an app that answers with `expression`. Its argument names its socket. */
export const reportingApp = (expression: string): string => `
  const { env } = process
  if (env.NODE_ENV === 'bad') throw new Error('bad environment')
  require('node:net').createServer((socket) => socket.end(String(${expression})))
    .listen(env.HOME + '/' + (process.argv[2] ?? 'a') + '.sock')`

export const serverFlags = ['-d', '--name', 'a', '--kids', '1', '--reload-check', 'off']

/** A list that runs server.js as `a` and `b`. */
export const listConfig = JSON.stringify(
  ['a', 'b'].map((name) => ({
    name,
    app: 'server.js',
    appArgs: [name],
    kids: 1,
    reloadCheck: 'off',
  })),
)

export function fetchReport({ home }: Account, name = 'a'): Promise<string> {
  return text(connect(join(home, `${name}.sock`)))
}

/** Upgrades `a`, waits until the old parent has exited, and returns the command's stderr. */
export async function upgradeServer(
  account: Account,
  flags: string[] = [],
  options?: RunOptions,
): Promise<string> {
  const { exit, stdout, stderr } = await account.run(
    ['ctl', 'upgrade', '--name', 'a', ...flags],
    options,
  )
  if (exit !== 0) throw new Error(stderr)
  const pid = Number(/old pid (\d+)/.exec(stdout)?.[1])
  await waitUntil(() => !isAlive(pid), 'the old parent to exit')
  return stderr
}

export async function stopServers(account: Account, options?: RunOptions): Promise<void> {
  await account.output(['stop'], options)
  await account.waitUntilEmpty()
}
