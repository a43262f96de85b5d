/** A server that runs one-copy-app.cjs as one copy, release by release. */

import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Test } from 'tap'
import { pollUntil } from '../../support/clients/admin.js'
import { type HttpResult, sendRequest } from '../../support/clients/http.js'
import { cliPath, fixture } from '../../support/harness/test-process.js'
import { startSite } from './app-releases.js'

export type OneCopySite = Awaited<ReturnType<typeof startOneCopy>>

/** The code of a release that answers with `name`. */
export function oneCopyApp(name: string, workerCount = 0): string {
  return `require(${JSON.stringify(fixture('one-copy-app.cjs'))})({
    root: require('node:path').dirname(socketPath),
    address: { port, host: '127.0.0.1' },
    name: '${name}',
    workerCount: ${workerCount},
  })`
}

/** Starts the release `old`, and puts the release `new` on disk. */
export async function startOneCopy(t: Test, flags: readonly string[] = [], workerCount = 0) {
  const allFlags = ['--upgrade', 'on', '--reload-check', 'off', ...flags]
  const site = await startSite(t, oneCopyApp('old', workerCount), allFlags)
  site.deploy('new', oneCopyApp('new', workerCount))
  const controlPath = site.control[1] as string
  const readLines = (name: string): string[] => {
    const path = join(dirname(controlPath), name)
    return existsSync(path) ? readFileSync(path, 'utf8').trim().split('\n') : []
  }
  const countCopies = (): number =>
    new Set(readLines('processes').map((line) => line.split(' ')[0])).size
  return {
    ...site,
    controlPath,
    countCopies,
    /** Resolves when the app has begun a request to one of its routes that do not answer. */
    async hold(path = '/hold'): Promise<{ readonly response: Promise<HttpResult> }> {
      const count = site.run.lines(/^holding/).length
      const response = sendRequest(site.port, { path, timeout: Number.POSITIVE_INFINITY })
      await site.run.logged(/^holding/, count + 1)
      return { response }
    },
    waitForPredrain: () => pollUntil(controlPath, '/status', ({ predrain }) => predrain),
    /** Has the app run a command, as a deploy hook does. Returns its exit code and output. */
    async runInApp(args: string, cli = cliPath): Promise<string> {
      const command = `${process.execPath} ${cli} ${args} --control ${controlPath}`
      return (await sendRequest(site.port, `/exec?${encodeURIComponent(command)}`)).text
    },
    /** Stops the server, and asserts how many copies have run, one after the other. */
    async end(copyCount: number): Promise<void> {
      await site.stop()
      t.strictSame(readLines('overlap'), [], 'no two copies have run at once')
      t.equal(countCopies(), copyCount, 'copies')
    },
  }
}
