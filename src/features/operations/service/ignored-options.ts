/** Warns about options that have no effect, because they need a service or another option. */

import { describeIneffectiveOptions } from '../../../options/ineffective-options.js'
import type { OptionName, Options } from '../../../options/registry.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'

/** For each of these options, whether its value asks for something that only a service does. */
export const serviceOnlyOptions: ReadonlyMap<OptionName, (options: Options) => boolean> = new Map([
  ['watch', ({ watch }: Options) => watch !== undefined],
  ['pidFile', ({ pidFile }: Options) => pidFile !== undefined],
  ['upgrade', ({ upgrade }: Options) => upgrade === 'on'],
])

/** Warns once for each option, at the start or in the reload that sets it. */
export function warnAboutIgnoredOptions(server: ServerView): ParentFeature {
  const reported = new Set<string>()
  return {
    checkOptions(options) {
      const messages = [
        ...(server.service === undefined ? describeServiceOnlyOptions(options) : []),
        ...describeIneffectiveOptions(options),
      ].filter((message) => !reported.has(message))
      for (const message of messages) reported.add(message)
      return messages.map((message) => ({ event: 'config.option_ignored', message }))
    },
  }
}

function describeServiceOnlyOptions(options: Options): string[] {
  const advice = 'use createService from preforkd/service'
  return [...serviceOnlyOptions]
    .filter(([, isSet]) => isSet(options))
    .map(([name]) => `createPreforker ignores the option ${name}: ${advice}`)
}
