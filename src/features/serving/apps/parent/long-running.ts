/**
 * Remembers that an app without clients keeps running. A successor that ends at once has then failed
 * to get going, and must not be mistaken for a finished script: see kid/clientless-app.ts.
 */

import { hasClients } from '../../../../options/listen-address.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'

/** A reload may turn a worker into a script, so each generation reports for itself. */
export function rememberLongRunningApps(): ParentFeature {
  const longRunningGenerations = new Set<number>()
  return {
    createKidResource({ options, identifiers: { generation, workerOf } }) {
      const isRestartedApp = options.serves.kind === 'app' && options.autoRestart === 'on'
      if (!isRestartedApp || hasClients(options) || workerOf !== undefined) return undefined
      if (longRunningGenerations.has(generation))
        return { settings: () => ({ isLongRunning: true }) }
      return {
        notificationHandlers: { appLongRunning: () => longRunningGenerations.add(generation) },
      }
    },
  }
}
