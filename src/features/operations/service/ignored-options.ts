/** Warns about options that only a service acts on, if `createPreforker` gets them. */

import type { OptionName, Options } from '../../../options/registry.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** For each such option, whether its value asks for something that only a service does. */
export const serviceOnlyOptions: ReadonlyMap<OptionName, (options: Options) => boolean> = new Map([
  ['watch', ({ watch }: Options) => watch !== undefined],
  ['pidFile', ({ pidFile }: Options) => pidFile !== undefined],
  ['upgrade', ({ upgrade }: Options) => upgrade === 'on'],
])

/** Warns once for each option, at the start or in the reload that sets it. */
export function warnAboutIgnoredOptions(server: ServerView): ParentFeature {
  const unreported = new Map(serviceOnlyOptions)
  return {
    checkOptions(options) {
      if (server.service !== undefined) return []
      const names = [...unreported].filter(([, isSet]) => isSet(options)).map(([name]) => name)
      for (const name of names) unreported.delete(name)
      return names.map((name) => ({
        event: 'config.option_ignored',
        message: `createPreforker ignores the option ${name}: use createService from preforkd/service`,
      }))
    },
  }
}
