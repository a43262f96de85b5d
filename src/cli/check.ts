/** `preforkd --check`: checks whether a server would start with this configuration, without disturbing a running one. */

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
 * Starts one kid, which loads the handler and listens on a socket that no client knows. Settles when the kid was up and has
 * ended, with lines of advice, which may be empty. It uses none of the server's own addresses, log or pid file, and calls no hooks.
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

/** @throws UsageError if there is no place for one */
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

/** The options that replace the configured ones. Sockets are made in `directory`. */
function unobtrusive({ listen }: Options, directory: string): PreforkerOptions {
  const left = [...hookNames, ...optionNames.filter((name) => rowOf(name).isForServing)]
  return {
    // Under the same names, because the command of a server may ask for them.
    listen:
      listen.length === 0
        ? ofProgram
        : listen.map(({ name, tls }, i) => {
            const address = `unix:${join(directory, `${i}`)}${tls ? '?tls' : ''}`
            return isListenerName(name) ? `${name}=${address}` : address
          }),
    ...{ kids: 1, startKids: undefined, minSpare: undefined, maxSpare: undefined },
    maxKids: undefined,
    // These two depend on the listeners. They were already checked with the configured ones.
    ...{ shedAfter: undefined, overloadReply: undefined },
    ...Object.fromEntries(left.map((name) => [name, undefined])),
    logLevel: 'silent',
  }
}
