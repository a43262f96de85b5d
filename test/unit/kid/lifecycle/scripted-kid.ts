/**
 * A real kid process with one feature, whose hooks write their names to the status pipe. A test
 * changes it with scripts. Bundled and started by run-kid.ts.
 */

import { closeSync, writeSync } from 'node:fs'
import * as processExports from 'node:process'
import { KidError } from '../../../../src/common/errors.js'
import { SocketConnection } from '../../../../src/features/serving/sockets/socket-connection.js'
import type { KidFeature, KidService } from '../../../../src/kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../src/kid/lifecycle/kid-process.js'
import type { FeatureEntry } from '../../../../src/kid/lifecycle/startup.js'
import { app, main } from '../../../../src/kid/main.js'
import { slotOf } from '../../../../src/kid/runtime/contract.js'
import type { Handler } from '../../../../src/kid/runtime/handler/handler.js'
import { isNonBlocking } from '../../../../src/system/descriptors.js'

const { PREFORKD_STATUS_FD, PREFORKD_KID_SETTINGS, KID_PRELOAD, KID_SCRIPT, KID_ENTRY } =
  process.env
let runningStep: string | undefined

/** Writes an event, and names the step that should have been awaited first, if any. */
function print(event: unknown): void {
  const suffix = runningStep === undefined ? '' : ` during ${runningStep}`
  writeSync(Number(PREFORKD_STATUS_FD), `${event}${suffix}\n`)
}

/**
 * Takes only microtasks, so that no timer of the kid can fire meanwhile, even on a slow machine.
 */
async function pause(microtasks: number): Promise<void> {
  for (let i = 0; i < microtasks; i++) await undefined
}

/** An asynchronous hook that must be awaited. */
function step(name: string): () => Promise<void> {
  return async () => {
    print(name)
    runningStep = name
    await pause(50)
    runningStep = undefined
  }
}

function createContext(kid: KidProcess) {
  const hooks: Record<'preload' | 'afterFork' | 'setup' | 'teardown', () => unknown> = {
    preload: step('preload'),
    afterFork: step('afterFork'),
    setup: step('setup'),
    teardown: step('teardown'),
  }
  const handling = {
    handler: ((socket) => socket.resume() && print('handler')) as Handler,
    logDebug: () => {},
  }
  const service: KidService = {
    serve(fd, handle) {
      const connection = new SocketConnection(fd, handle, handling)
      connection.socket.allowHalfOpen = false
      return connection
    },
    hooks,
    onKidUp: () => print('up'),
    end: step('end'),
  }
  const feature: KidFeature = {
    serve: () => step('serve')().then(() => service),
    onHandlerLoaded: () => print('loaded'),
    warmUp: step('warm'),
    async flushBeforeExit(timeoutMs) {
      print(`finish within ${timeoutMs}`)
      await pause(1_000)
      feature.close = (isQuickStop) => step(isQuickStop ? 'close quickly' : 'close')()
    },
  }
  const imports = { processExports, KidError, slotOf, isNonBlocking, closeSync }
  return { kid, hooks, handling, service, feature, print, step, ...imports }
}

/** What a script gets. It runs in the kid, so it cannot use any other variable of its test. */
export type ScriptContext = ReturnType<typeof createContext>

const compile = (source = '() => {}') => new Function(`return ${source}`)()

function attach(kid: KidProcess): KidFeature {
  const context = createContext(kid)
  kid.handleDependencies.exitHooks.add(step('exit hook'))
  compile(KID_SCRIPT)(context)
  return context.feature
}

const features: FeatureEntry[] = [
  [() => false, () => Promise.reject(new Error('a feature was loaded without need'))],
  [() => true, async () => ({ attach: () => undefined })],
  [() => true, async () => ({ attach })],
]

// The test does not know this pid if there is a shell in between.
process.env.PREFORKD_KID_SETTINGS = JSON.stringify({
  parent: process.ppid,
  ...JSON.parse(PREFORKD_KID_SETTINGS as string),
})
process.on('exit', () => runningStep !== undefined && print('exit'))
compile(KID_PRELOAD)()
if (KID_ENTRY === 'app') void app(features).then(() => print('program runs'))
else main(features)
