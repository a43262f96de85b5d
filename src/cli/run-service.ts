/** `preforkd --handler FILE`: runs the server until it is stopped. Resolves to the exit code. */

import '../features/in-parent.js'
import { exitCodes } from '../common/errors.js'
import { createServiceFromOptions, type Service } from '../features/service/service.js'
import { connectToSupervisor } from '../features/service/supervised.js'
import type { OptionName } from '../options/registry.js'
import type { Configuration } from './configuration.js'
import { areVariablesStale } from './configuration-environment.js'

/**
 * Runs a service (see docs/operating.md). `read` returns the configuration, at startup and on each
 * reload. `previousFile` is the configuration file that was read last.
 */
export async function serve(
  read: (previousFile?: string) => Promise<Configuration>,
  env: NodeJS.ProcessEnv,
): Promise<number> {
  let last: Configuration | undefined
  const readOptions = async () => {
    last = await read(last?.file)
    if (areVariablesStale()) {
      service.server.log.warn(
        `the environment variables that ${last.file} sets keep their old values: the file failed to load in a second process`,
      )
    }
    return last.options
  }
  const service: Service = await createServiceFromOptions(readOptions, {
    files: () => [last?.file ?? [], last?.envFiles ?? []].flat(),
    originOf: (name) => last?.origins.get(name as OptionName) ?? '',
    env,
  })
  const { note } = last ?? {}
  if (note !== undefined) service.server.once('ready', () => service.server.log.info(note))
  const stop = () => void service.stop().catch(() => {})
  service.server.once('ready', connectToSupervisor(process.env, stop))
  await service.run()
  return exitCodes.stopped
}
