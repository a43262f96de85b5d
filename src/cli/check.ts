/**
 * `preforkd --check`: verifies that a server would start with this configuration, without
 * disturbing a running one.
 */

import '../features/in-parent.js'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { UsageError } from '../common/errors.js'
import { listenByProgram } from '../options/definitions/serving.js'
import { isListenerName } from '../options/listen-address.js'
import {
  filesCreatedByParent,
  getOptionRow,
  hookNames,
  type Options,
  optionNames,
  type PreforkerOptions,
} from '../options/registry.js'
import { createPreforker } from '../parent/server/create.js'
import { assertNotKidWritable } from '../parent/server/writable-paths.js'
import { checkSafely } from '../system/files/safe-files.js'

/**
 * Starts one kid, which loads the handler and listens on a temporary socket. Resolves with lines of
 * advice (possibly empty) after the kid has come up and exited. Does not use the server's
 * addresses, log or pid file, and calls no hooks.
 * @throws UsageError, KidError
 */
export async function checkConfiguration(
  explicitOptions: PreforkerOptions,
  options: Options,
): Promise<string> {
  assertNotKidWritable(options)
  for (const { name, path, type } of filesCreatedByParent(options)) {
    if (type === 'file') checkSafely(path, `${name} ${path}`)
  }
  const directory = createTempDirectory()
  try {
    const server = createPreforker({ ...explicitOptions, ...checkOverrides(options, directory) })
    server.enableTrialMode()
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
function createTempDirectory(): string {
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
function checkOverrides({ listen }: Options, directory: string): PreforkerOptions {
  const clearedOptions = [
    ...hookNames,
    ...optionNames.filter((name) => getOptionRow(name).isIgnoredByCheck),
  ]
  return {
    // Keep the listener names, because the server's command may refer to them.
    listen:
      listen.length === 0
        ? listenByProgram
        : listen.map(({ name, tls }, i) => {
            const address = `unix:${join(directory, `${i}`)}${tls ? '?tls' : ''}`
            return isListenerName(name) ? `${name}=${address}` : address
          }),
    kids: 1,
    startKids: undefined,
    minSpare: undefined,
    maxSpare: undefined,
    maxKids: undefined,
    // These two depend on the listeners, and were already validated against the configured ones.
    shedAfter: undefined,
    overloadReply: undefined,
    ...Object.fromEntries(clearedOptions.map((name) => [name, undefined])),
    logLevel: 'silent',
  }
}
