/** `preforkd migrate`: converts a pm2 ecosystem file to a preforkd configuration. */

import { basename, dirname, extname, join } from 'node:path'
import { isFile, workingDirectory } from '../../common/directory.js'
import { UsageError } from '../../common/errors.js'
import { escapeInvisibleCharacters } from '../../parent/kids/sanitize.js'
import { reconcileVariables } from './compare.js'
import type { ConfigBuilder } from './config-builder.js'
import { type Ecosystem, readEcosystem, toObject } from './ecosystem.js'
import { describeReferences } from './env-references.js'
import { normalizeFields } from './fields.js'
import { generateConfig, type SkippedApp } from './generate-config.js'
import { findNodeApp } from './node-app.js'
import { isScheduledJob, type NamedApp, resolveCwd, translateApp } from './translate.js'

export interface MigrateFlags {
  /** Also include the variables of `env_NAME`. */
  readonly env?: string
  /** Migrate only the app with this name. */
  readonly only?: string
}

const maxNameLength = 32

/**
 * Returns the source of the configuration file.
 * @throws UsageError if preforkd can run none of the apps
 */
export async function migrate(path: string, { env, only }: MigrateFlags): Promise<string> {
  const ecosystem = await readEcosystem(path)
  const { file } = ecosystem
  if (env !== undefined && !hasEnvironment(ecosystem, env)) {
    throw new UsageError(`no app in ${file} has env_${env}`)
  }
  const allApps = assignAppNames(ecosystem, env)
  const apps = allApps.filter(({ name, pm2Name }) => [undefined, name, pm2Name].includes(only))
  if (apps.length === 0) {
    const names = allApps.map(({ name }) => name).join(', ')
    throw new UsageError(`${file} has no app ${JSON.stringify(only)}, only ${names}`)
  }
  const directory = findStartDirectory(allApps, file)
  const servers: ConfigBuilder[] = []
  const skippedApps: SkippedApp[] = []
  for (const app of apps) {
    const result =
      app.fields.get('autostart') === false && only === undefined && !isScheduledJob(app.fields)
        ? `it has autostart: false, so convert it to a file of its own, with --only ${app.name}`
        : translateApp(app, { ecosystem, directory, environmentName: env })
    if (typeof result !== 'string') servers.push(result)
    else skippedApps.push({ name: app.name, reason: describeReferences(result) })
  }
  if (servers.length === 0) {
    const reasons = skippedApps.map(
      ({ name, reason }) => `${name} cannot run under preforkd: ${reason}`,
    )
    throw new UsageError(escapeInvisibleCharacters(reasons.join('; ')))
  }
  return generateConfig(reconcileVariables({ ecosystem, directory, servers, skippedApps }))
}

function hasEnvironment({ apps, deploy }: Ecosystem, name: string): boolean {
  return apps.some((app) => `env_${name}` in app) || Boolean(toObject(deploy?.[name]).env)
}

/** Names each app as pm2 does, and derives a valid and unique server name from that. */
function assignAppNames(
  { apps, withRealValues }: Ecosystem,
  environment: string | undefined,
): NamedApp[] {
  const takenNames = new Set<string>()
  return apps.map(normalizeFields).map((fields, index) => {
    const script = describeReferences(String(fields.get('script')))
    const suffix = fields.has('append_env_to_name') && environment ? `-${environment}` : ''
    const pm2Name = `${fields.get('name') ?? basename(script, extname(script))}${suffix}`
    const characters = [...(pm2Name.replaceAll(/[^ -~\p{L}\p{M}\p{N}]+/gu, ' ').trim() || 'app')]
    const shorten = (end: string) =>
      characters
        .slice(0, maxNameLength - end.length)
        .join('')
        .trim() + end
    let name = shorten('')
    for (let number = 2; takenNames.has(name); number++) name = shorten(`-${number}`)
    takenNames.add(name)
    return {
      fields,
      fieldsWithSecrets: normalizeFields(withRealValues.apps[index] ?? {}),
      pm2Name,
      name,
    }
  })
}

/**
 * pm2 resolves paths against the directory in which it is started. That is usually the directory of
 * the ecosystem file, but not for `pm2 start config/pm2.json`.
 */
function findStartDirectory(apps: readonly NamedApp[], file: string): string {
  if (isFile(join(dirname(file), 'package.json'))) return dirname(file)
  const hasAppEntries = (directory: string) =>
    apps.some(({ fields }) => {
      const nodeApp = findNodeApp(fields, resolveCwd(fields, directory))
      return typeof nodeApp !== 'string' && isFile(nodeApp.path)
    })
  return [dirname(file), workingDirectory() ?? dirname(file)].find(hasAppEntries) ?? dirname(file)
}
