/**
 * Runs the generated configuration, and compares the variables that each app gets from it with
 * those that it got under pm2. Only names leave this file, because any value may be a secret.
 */

import { resolve } from 'node:path'
import type { ConfigBuilder } from './config-builder.js'
import { readEnvFile, type Variables } from './ecosystem.js'
import { instanceEnvName } from './fields.js'
import { evaluateConfig, type Migration } from './generate-config.js'

/**
 * Adds a TODO for each difference. If loading the env files does not give what the ecosystem file
 * puts into `process.env`, the result imports that file, instead of imitating what it does.
 */
export function reconcileVariables(draft: Migration): Migration {
  const { ecosystem, directory, servers } = draft
  const changedNames = findDifferences(
    ecosystem.environment,
    evaluateConfig(draft).environment,
  ).filter((name) => ecosystem.loadedEnvFiles.some(({ variables }) => name in variables))
  const needsImport = changedNames.length > 0 || ecosystem.mayOverrideVariables
  const migration = needsImport ? { ...draft, variablesNeedingImport: changedNames } : draft
  const { environment, configs } = evaluateConfig(migration)
  // The header already has a TODO for these.
  const knownNames = [instanceEnvName, ...(needsImport ? [] : ecosystem.assignedVariables)]
  servers.forEach((builder, index) => {
    const { envFile = [], envFileIfExists = [], env = {} } = configs[index] ?? {}
    const inherited = {
      ...readEnvFiles([envFile, envFileIfExists].flat(), directory),
      ...environment,
    }
    const expected = {
      ...readEnvFiles(builder.pm2EnvFiles, directory),
      ...ecosystem.environment,
      ...builder.pm2Variables,
    }
    addDifferences(builder, expected, applyEnvOption(inherited, env), knownNames)
  })
  return migration
}

function readEnvFiles(paths: readonly string[], directory: string): Variables {
  return Object.assign({}, ...paths.map((path) => readEnvFile(resolve(directory, path)).variables))
}

/** As for a kid, an empty value removes an inherited variable. */
function applyEnvOption(inherited: Variables, env: Variables): Variables {
  const entries = Object.entries(env).map(([name, value]) => [
    name,
    value === '' && name in inherited ? undefined : value,
  ])
  return { ...inherited, ...Object.fromEntries(entries) }
}

function findDifferences(expected: Variables, actual: Variables): string[] {
  return Object.keys({ ...expected, ...actual }).filter((name) => expected[name] !== actual[name])
}

function addDifferences(
  builder: ConfigBuilder,
  expected: Variables,
  actual: Variables,
  knownNames: readonly string[],
): void {
  for (const name of findDifferences(expected, actual)) {
    if (knownNames.includes(name) || builder.hasTodo(name)) continue
    if (expected[name] === undefined)
      builder.addTodo(name, 'the app gets it here, but did not under pm2')
    else if (actual[name] === undefined)
      builder.addTodo(name, 'the app got it under pm2, but does not here: add it to env')
    else
      builder.addTodo(name, 'the app gets another value than under pm2: set the right one in env')
  }
}
