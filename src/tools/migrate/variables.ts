/** Translates the environment variables of a pm2 app. */

import type { NodeApp } from '../../system/processes/resolve-app.js'
import { type ConfigBuilder, toConfigPath } from './config-builder.js'
import { type Ecosystem, type Pm2Object, toObject } from './ecosystem.js'
import { computedValuePlaceholder, splitReferences } from './env-references.js'
import { instanceEnvName, type Pm2Fields } from './fields.js'

export interface MigrationContext {
  readonly ecosystem: Ecosystem
  /** The directory from which pm2 was started. Generated paths are relative to it. */
  readonly directory: string
  /** The value of `--env`. */
  readonly environmentName: string | undefined
}

/** Merges an app's variables in pm2's order of precedence. */
export function mergeVariables(
  fields: Pm2Fields,
  nodeApp: Pick<NodeApp, 'env'>,
  deploy: Ecosystem['deploy'],
  environment: string | undefined,
): Pm2Object {
  const isSelected = environment !== undefined
  return {
    ...(isSelected && toObject(toObject(deploy?.[environment]).env)),
    ...toObject(fields.get('env')),
    ...(fields.has('port') && { PORT: fields.get('port') }),
    ...(isSelected && toObject(fields.get(`env_${environment}`))),
    ...nodeApp.env,
  }
}

/** The variables as the app got them. Those without a value are left out. */
export function toPm2Variables(variables: Pm2Object): Record<string, string> {
  const entries = Object.entries(variables).filter(([, value]) => value !== null)
  return Object.fromEntries(entries.map(([name, value]) => [name, toText(value)]))
}

/** pm2 passes an object or an array as JSON. */
function toText(value: unknown): string {
  return typeof value === 'object' ? JSON.stringify(value) : String(value)
}

/** Adds `env`, and comments on the variables and environments that it leaves out. */
export function addVariables(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  variables: Pm2Object,
  { ecosystem, environmentName, directory }: MigrationContext,
): void {
  const env: Record<string, string> = {}
  const usedEnvFiles = new Set<string>()
  for (const [name, value] of Object.entries(variables)) {
    const text = toText(value)
    const envFile = [...ecosystem.loadedEnvFiles, ...ecosystem.parsedEnvFiles].find(
      (file) => file.variables[name] === text,
    )
    if (envFile !== undefined) usedEnvFiles.add(envFile.path)
    else if (value === null) builder.addNote(name, 'omitted, because it has no value')
    else if (text.includes(computedValuePlaceholder)) {
      builder.addTodo(
        name,
        'omitted, because it is computed from the environment or is a secret from elsewhere: add it to env, or to an envFile',
      )
    } else if (isInherited(name, text)) {
      builder.addNote(
        name,
        'omitted, because it comes from the environment: set it there for preforkd',
      )
    } else if (builder.validateOrAddTodo('env', { [name]: text }, name)) {
      env[name] = text
      if (text === '')
        builder.addNote(
          name,
          'an empty value removes the variable if it is inherited; pm2 left it empty',
        )
    }
  }
  for (const path of usedEnvFiles) builder.addEnvFile('envFile', toConfigPath(path, directory))
  if (usedEnvFiles.size > 0) {
    builder.addNote(
      'envFile',
      'pm2 got variables from it; one that is already set now takes precedence',
    )
  }
  // Users rename instance_var because some package must not see NODE_APP_INSTANCE, so clear it.
  if ((fields.get('instance_var') ?? instanceEnvName) !== instanceEnvName) {
    env[instanceEnvName] ??= ''
  }
  if (Object.keys(env).length > 0) builder.setOption('env', env, 'env')

  for (const [field, value] of fields) {
    if (!/^env(_|$)/.test(field)) continue
    if (field === 'env_file' && !isEnvironment(value)) {
      builder.addNote(field, 'omitted, because pm2 ignores it too; to load the file, set envFile')
    } else if (!isEnvironment(value)) builder.addNote(field, 'omitted, because it is not an object')
    else if (field !== 'env' && field !== `env_${environmentName}`) {
      builder.addNote(field, `to use this one, add --env ${field.slice(4)} to migrate`)
    }
  }
}

function isEnvironment(value: unknown): boolean {
  return typeof value === 'object' && !Array.isArray(value)
}

/** Whether the value is just the variable of the same name, which a kid inherits anyway. */
function isInherited(name: string, text: string): boolean {
  const [part, nextPart] = splitReferences(text)
  return typeof part === 'object' && !nextPart && part.name === name && part.fallback === undefined
}
