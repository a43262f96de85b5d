/** `preforkd migrate`: converts a pm2 ecosystem file to a preforkd configuration. */

import { dirname } from 'node:path'
import { UsageError } from '../../common/errors.js'
import { readEcosystem } from './ecosystem.js'
import { generateConfig } from './generate-config.js'
import { translateApp } from './translate.js'

export interface MigrateFlags {
  /** Also include the variables of `env_NAME`. */
  readonly env?: string
  /** Migrate only the app with this name. */
  readonly only?: string
}

/**
 * Returns the source of the configuration file.
 * @throws UsageError if preforkd can run none of the apps
 */
export async function migrate(path: string, { env, only }: MigrateFlags): Promise<string> {
  const { file, apps, envVarsRead, hasDeploySection } = await readEcosystem(path)
  const context = { directory: dirname(file), environment: env, envVarsRead }
  if (env !== undefined && !apps.some((app) => `env_${env}` in app)) {
    throw new UsageError(`no app in ${file} has env_${env}`)
  }
  const allTranslations = apps.map((app) => translateApp(app, context))
  const chosenTranslations = allTranslations.filter(
    ({ name }) => only === undefined || name === only,
  )
  if (chosenTranslations.length === 0) {
    const names = allTranslations.map(({ name }) => name).join(', ')
    throw new UsageError(`${file} has no app ${JSON.stringify(only)}, only ${names}`)
  }
  const [first] = chosenTranslations
  if (
    first !== undefined &&
    chosenTranslations.every(({ skipReason }) => skipReason !== undefined)
  ) {
    const othersSuffix =
      chosenTranslations.length === 1 ? '' : `, nor can the ${chosenTranslations.length - 1} others`
    throw new UsageError(
      `${first.name} cannot run under preforkd${othersSuffix}: ${first.skipReason}`,
    )
  }
  return generateConfig(chosenTranslations, { file, hasDeploySection })
}
