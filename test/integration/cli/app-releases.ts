/** A server whose app is deployed release by release, through a symlink. */

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, freePorts } from '../../support/harness/run.js'

/** Keeps the event loop of a release alive, as a database client does while it reconnects. */
export const keepsRunning = 'setInterval(() => {}, 60_000)'

/** Runs `code` in a cluster worker. */
export const inWorker = (code: string): string =>
  `if (cluster.isPrimary) cluster.fork(); else { ${code} }`

export type AppSite = Awaited<ReturnType<typeof startSite>>

/**
 * Starts the release `old`. The code of a release has:
 * - `port` and `other`, two free ports, for which `PORT` and `OTHER` stand in the flags;
 * - `open(at, host)`, which starts a server that answers with the name of the release;
 * - `whenReleased(callback)`, which waits for the site's `release()`, as for a slow database.
 */
export async function startSite(t: Test, code: string, flags: readonly string[]) {
  const directory = shortTempDirectory(t)
  const port = await freePorts(2)
  const other = port + 1
  const gate = join(directory, 'gate')

  function deploy(name: string, code: string): void {
    mkdirSync(join(directory, name))
    writeFileSync(
      join(directory, name, 'app.cjs'),
      `const cluster = require('node:cluster'), { existsSync } = require('node:fs')
      const port = ${port}, other = ${other}, socketPath = '${directory}/app.sock'
      const app = (req, res) => res.end('${name}')
      const open = (at, host = '127.0.0.1') =>
        require('node:http').createServer(app).listen(at, host, () => console.log('${name} listens'))
      const whenReleased = (callback) => existsSync('${gate}') ? callback() : setTimeout(whenReleased, 20, callback)
      ${code}`,
    )
    symlinkSync(name, join(directory, 'next'))
    renameSync(join(directory, 'next'), join(directory, 'current'))
  }

  /** The name of the release that answers, or the kind of failure. */
  async function ask(at = port, host = '127.0.0.1'): Promise<string> {
    const { failed, text } = await sendRequest(`${host}:${at}`, '/')
    return failed ?? text
  }

  const control = ['--control', join(directory, 'control')]
  const startCommand = (...command: string[]) => new CliRun(t, ['ctl', ...control, ...command])
  const args = flags.map((flag) => flag.replace('PORT', `${port}`).replace('OTHER', `${other}`))
  deploy('old', code)
  const run = new CliRun(t, [...control, ...args, join(directory, 'current/app.cjs')])
  await run.ready()
  return {
    run,
    port,
    other,
    control,
    deploy,
    ask,
    startCommand,
    release: () => writeFileSync(gate, ''),
    waitForAnswer: (answer: string, at = port, host?: string) =>
      waitUntil(async () => (await ask(at, host)) === answer, `the answer ${answer} at ${at}`),
    async command(...command: string[]) {
      const client = startCommand(...command)
      return { code: await client.end(t), stdout: client.stdout, stderr: client.stderr }
    },
    /** Stops the current parent, also after an upgrade. */
    async stop() {
      const { pid } = await run.logged(/^ready: /, run.lines(/^ready: /).length)
      process.kill(pid as number, 'SIGTERM')
      t.equal(await run.end(t), 0, 'exit code')
    },
  }
}
