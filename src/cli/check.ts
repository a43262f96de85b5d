/**
 * `preforkd --check`: verifies that a server would start with this configuration, without
 * disturbing a running one.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { tryStat } from '../common/directory.js'
import { KidError, NoRestartError, UsageError } from '../common/errors.js'
import { createTrialServer } from '../features/create-preforker.js'
import { memoryAdvice } from '../features/monitoring/memory/memory-warnings.js'
import { checkAppEntryFile } from '../features/serving/apps/entry-file.js'
import { listenChosenByApp } from '../options/definitions/serving.js'
import { hasClients, isListenerName } from '../options/listen-address.js'
import {
  filesCreatedByParent,
  getOptionDefinition,
  hookNames,
  type Options,
  optionNames,
  type PreforkerOptions,
} from '../options/registry.js'
import { collectNodeFlags } from '../parent/kids/spawn/node-arguments.js'
import { pinRelease } from '../parent/kids/spawn/release.js'
import { describeDegradations, probeHost } from '../parent/server/degradations.js'
import { assertNotKidWritable } from '../parent/server/writable-paths.js'
import { assertCanOpenSafely } from '../system/files/safe-files.js'
import { identityOf } from '../system/processes/identity.js'
import type { Configuration } from './configuration.js'

/** An app has no `readyTimeout` by default, but a script that runs the check must not hang. */
const appReadyTimeout = '5m'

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
  checkCreatedFiles(options)
  const directory = createTempDirectory()
  try {
    const server = createTrialServer({
      ...explicitOptions,
      ...buildCheckOverrides(options, directory),
    })
    let pid = 0
    server.on('spawn', (kid) => {
      pid = kid.pid
    })
    server.on('slowStart', ({ message }) => process.stderr.write(`${message}\n`))
    await server.start()
    const advice = memoryAdvice(pid, options) + describeDegradations(options, probeHost(pid))
    await server.stop()
    return advice
  } catch (error) {
    // It was the check that turned `autoRestart` off, so report an ordinary failed start.
    throw error instanceof NoRestartError ? new KidError(error.message, error) : error
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Why even a trial run of the app could do harm, if it could. */
export function findReasonNotToStart({ options, origins }: Configuration): string | undefined {
  if (!hasClients(options)) return 'it would begin processing jobs'
  if (!options.isSingle) return undefined
  // No check can know whether another copy runs: plain node may have started it.
  const override = origins.get('single') === 'flag' ? '--single off' : 'PREFORKD_SINGLE=off'
  return `it runs as one copy, and a second one could overwrite its data; if none is running, ${override} starts it`
}

/**
 * Checks what can be checked without a kid, for an app that must not run: its files, its
 * directories and its user. Returns lines of advice, possibly none.
 * @throws UsageError, KidError
 */
export function checkWithoutStarting(options: Options): string {
  checkCreatedFiles(options)
  identityOf(options)
  // This reads the env files.
  const { chdir, serves } = pinRelease(options)
  if (chdir !== undefined && !tryStat(chdir)?.isDirectory()) {
    throw new KidError(`chdir ${options.chdir} is not a directory`)
  }
  const flags = collectNodeFlags(options).map(({ name }) => name)
  const problem = 'path' in serves ? checkAppEntryFile(serves.path, flags) : undefined
  if (problem !== undefined) throw new KidError(problem)
  return describeDegradations(options, probeHost(process.pid))
}

function checkCreatedFiles(options: Options): void {
  assertNotKidWritable(options)
  for (const { name, path, type } of filesCreatedByParent(options)) {
    if (type === 'file') assertCanOpenSafely(path, `${name} ${path}`)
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
function buildCheckOverrides(options: Options, directory: string): PreforkerOptions {
  const { listen, serves, policies, readyTimeout } = options
  const clearedOptions = [
    ...hookNames,
    ...optionNames.filter((name) => getOptionDefinition(name).isIgnoredByCheck),
  ]
  return {
    // Keep the listener names, because the server's command may refer to them.
    listen:
      listen.length === 0
        ? listenChosenByApp
        : listen.map(({ name, tls }, i) => {
            const address = `unix:${join(directory, `${i}`)}${tls ? '?tls' : ''}`
            return isListenerName(name) ? `${name}=${address}` : address
          }),
    kids: 1,
    startKids: undefined,
    minSpare: undefined,
    maxSpare: undefined,
    maxKids: undefined,
    // The first failure is the result.
    autoRestart: 'off',
    retryStart: undefined,
    retryDelay: undefined,
    readyTimeout:
      serves.kind === 'app' && !policies.limitsStartTime ? appReadyTimeout : readyTimeout,
    // These two depend on the listeners, and were already validated against the configured ones.
    shedAfter: undefined,
    overloadReply: undefined,
    ...Object.fromEntries(clearedOptions.map((name) => [name, undefined])),
    ...(serves.kind === 'handler' && serves.protocol === 'tcp'
      ? { logLevel: 'warn', log: pino({ level: 'warn' }, { write: printProtocolHint }) }
      : { logLevel: 'silent' }),
  }
}

/** The check has no log, but this warning of a kid means that every HTTP request would fail. */
function printProtocolHint(logLine: string): void {
  const { msg = '' } = JSON.parse(logLine) as { msg?: string }
  if (msg.endsWith('add --protocol http')) process.stderr.write(`${msg}\n`)
}
