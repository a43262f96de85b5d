/** Control sockets with scripted responses, and standard streams that a test can read. */

import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import { PreforkdError } from '../../../src/common/errors.js'
import { shortTempDirectory } from '../harness/addresses.js'
import { replaceProperties } from '../harness/replace.js'

/** A JSON body, or a function that responds. */
type Reply = object | ((response: ServerResponse) => void)

export const refusal = (error: string) => (response: ServerResponse) =>
  void response.writeHead(409).end(JSON.stringify({ error }))

/** `replies` has the responses by path. Any other path gets `{ ok: true }`. */
export async function startMockControl(
  t: Test,
  replies: Record<string, Reply> = {},
  path = join(shortTempDirectory(t), 's'),
) {
  /** The URL and body of each POST, and the URL of each GET. */
  const posts: string[] = []
  const gets: string[] = []
  const server = createServer(async (request, response) => {
    const { method, url = '' } = request
    const body = await text(request).catch(() => '')
    ;(method === 'POST' ? posts : gets).push(`${url} ${body}`.trim())
    const reply = replies[url.replace(/\?.*/, '')] ?? { ok: true }
    if (typeof reply === 'function') reply(response)
    else response.end(JSON.stringify(reply))
  }).listen(path)
  const close = () => server.close().closeAllConnections()
  t.teardown(close)
  await once(server, 'listening')
  return { controlClient: new ControlClient(path), path, replies, posts, gets, close }
}

/**
 * Makes commands search only an empty directory, and returns it. It is also the working directory.
 */
export function isolateDiscovery(t: Test, variables: NodeJS.ProcessEnv = {}): string {
  const root = shortTempDirectory(t)
  const directory = join(root, 'preforkd')
  mkdirSync(directory)
  const env = { XDG_RUNTIME_DIR: root, PREFORKD_TMPDIR: root, ...variables }
  // Root would search the directories of all users.
  replaceProperties(t, process, { env, geteuid: () => 4_321 })
  const previousDirectory = process.cwd()
  process.chdir(directory)
  t.teardown(() => process.chdir(previousDirectory))
  return directory
}

/** Replaces the standard streams. The function `take` returns the output since its last call. */
export function replaceStdio(t: Test, isTTY = false) {
  let output = ''
  const createOutput = (prefix: string) =>
    Object.assign(new PassThrough(), {
      isTTY,
      write(chunk: string) {
        output += prefix + chunk
        return true
      },
    })
  const stdin = Object.assign(new PassThrough(), {
    isTTY,
    isRaw: false,
    setRawMode: (isRaw: boolean) => Object.assign(stdin, { isRaw }),
  })
  const stdout = createOutput('')
  replaceProperties(t, process, { stdin, stdout, stderr: createOutput('stderr: ') })
  const take = () => {
    const taken = output
    output = ''
    return taken
  }
  return { stdin, stdout, peek: () => output, take }
}

/** Describes an expected error as `exit CODE: MESSAGE`. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof PreforkdError)) throw error
  return `exit ${error.exitCode}: ${error.message}`
}
