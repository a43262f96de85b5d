/**
 * `preforkd --check`: verifies that a server would start with this configuration, without
 * disturbing a running one.
 */

import '../features/in-parent.js'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../errors.js'
import { isListenerName } from '../options/listen-address.js'
import {
  hookNames,
  type Options,
  optionNames,
  ownFilesOf,
  type PreforkerOptions,
  rowOf,
} from '../options/registry.js'
import { ofProgram } from '../options/rows/serving.js'
import { createPreforker } from '../parent/server/create.js'
import { refuseKidsPlaces } from '../parent/server/kids-places.js'
import { checkSafely } from '../system/files/safe-files.js'

/**
 * Starts one kid, which loads the handler and listens on a temporary socket. Resolves with lines of
 * advice (possibly empty) after the kid has come up and exited. Does not use the server's
 * addresses, log or pid file, and calls no hooks.
 * @throws UsageError, KidError
 */
export async function check(given: PreforkerOptions, options: Options): Promise<string> {
  refuseKidsPlaces(options)
  for (const { name, path, type } of ownFilesOf(options)) {
    if (type === 'file') checkSafely(path, `${name} ${path}`)
  }
  const directory = temporaryDirectory()
  try {
    const server = createPreforker({ ...given, ...unobtrusive(options, directory) })
    server.onlyTry()
    let pid = 0
    server.on('spawn', (kid) => {
      pid = kid.pid
    })
    await server.start()
    const advice = server.adviceFor(pid, options)
    await server.stop()
    return advice
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** @throws UsageError if the directory cannot be created */
function temporaryDirectory(): string {
  try {
    return mkdtempSync(join(tmpdir(), 'preforkd-check-'))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new UsageError(
      `--check cannot create a socket in ${tmpdir()} (${code}): set TMPDIR to a writable directory`,
    )
  }
}

/**
 * The option overrides that keep the check away from the real server. Sockets go into `directory`.
 */
function unobtrusive({ listen }: Options, directory: string): PreforkerOptions {
  const left = [...hookNames, ...optionNames.filter((name) => rowOf(name).isForServing)]
  return {
    // Keep the listener names, because the server's command may refer to them.
    listen:
      listen.length === 0
        ? ofProgram
        : listen.map(({ name, tls }, i) => {
            const address = `unix:${join(directory, `${i}`)}${tls ? '?tls' : ''}`
            return isListenerName(name) ? `${name}=${address}` : address
          }),
    ...{ kids: 1, startKids: undefined, minSpare: undefined, maxSpare: undefined },
    maxKids: undefined,
    // These two depend on the listeners, and were already validated against the configured ones.
    ...{ shedAfter: undefined, overloadReply: undefined },
    ...Object.fromEntries(left.map((name) => [name, undefined])),
    logLevel: 'silent',
  }
}
