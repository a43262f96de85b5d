/** Derives the listen address from the PORT variable if no option sets one. */

import { type Configuration, withListenAddresses } from './configuration.js'

/**
 * Platforms such as Heroku, Railway and Cloud Run set PORT and connect to it from another host.
 * Other programs use PORT for devices and pipes, so a value that is not a port number is ignored.
 *
 * An upgrade keeps the `inherited` addresses, because the old parent may have ignored PORT.
 */
export function applyPortVariable(
  configuration: Configuration,
  { PORT }: NodeJS.ProcessEnv,
  inherited: readonly string[],
): Configuration {
  const port = PORT?.trim()
  if (!port) return configuration
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) {
    const note = `PORT does not say where to listen, because ${JSON.stringify(port)} is no port`
    return { note, ...configuration }
  }
  if (inherited.length > 0)
    return { ...configuration, ...withListenAddresses(configuration, inherited) }
  const address = `:${port}`
  return {
    note: `listens at ${address}, because PORT is set and nothing else says where`,
    ...configuration,
    ...withListenAddresses(configuration, [address]),
  }
}
