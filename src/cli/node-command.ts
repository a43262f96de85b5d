/** Turns what people type in place of a file, such as `npm start`, into the app that it runs. */

import { readFileSync } from 'node:fs'
import { basename, delimiter, join, resolve } from 'node:path'
import { UsageError } from '../common/errors.js'
import {
  isInstalledCommand,
  type NodeApp,
  quoteArg,
  readPackageJson,
  resolveNodeApp,
  shellMetacharacters,
  splitArgs,
} from '../system/processes/resolve-app.js'
import { isAppEntry } from './commands.js'
import { findConfigurationFile } from './configuration-file.js'
import type { ExpandedCommand } from './normalize-args.js'
import { findEnvFlag } from './pm2-commands.js'

/** Commands that run another program. Any other word counts only if a package provides it. */
const runnerCommandPattern =
  /^(node|nodejs|npm|npx|pnpm|yarn|tsx|ts-node|babel-node|cross-env|env|\w+=.*)$/s
const packageManagerPattern = /^(npm|pnpm|yarn)$/

/** Packages that start the app as a child process, where preforkd cannot give it connections. */
const launcherPackagePattern =
  /\/node_modules\/(nodemon|pm2|forever|concurrently|npm-run-all2?|ts-node-dev|dotenv-cli|env-cmd|@nestjs\/cli|preforkd)\/(?!.*node_modules)/

const entryFileHint = 'give preforkd the file that starts your server, as in preforkd server.js'

/** An app with the variables that it runs with. */
export interface CommandApp extends ExpandedCommand {
  /** The variables that the command or its script assigns. */
  readonly assignedVariables: Readonly<Record<string, string>>
  /** The same, and those of the package manager. */
  readonly env: NodeJS.ProcessEnv
}

/**
 * Returns undefined if the first word is an app, or stands for none.
 * @throws UsageError if it is a command that preforkd cannot run, or a configuration file of pm2
 */
export function expandCommand(typedWords: readonly string[], cwd: string): CommandApp | undefined {
  const [typedFirst = '', ...rest] = typedWords
  rejectEcosystemFile(typedFirst, cwd, findEnvFlag(rest))
  if (isAppEntry(typedFirst, cwd)) return undefined
  // pm2 takes a command in quotes, and its arguments after `--`: `start npm -- start`.
  const words = [...splitArgs(typedFirst), ...(rest[0] === '--' ? rest.slice(1) : rest)]
  const [first = ''] = words
  if (!runnerCommandPattern.test(first) && !isInstalledCommand(first, cwd)) return undefined
  const createRefusalError = (reason: string, hint = entryFileHint) =>
    new UsageError(`cannot run ${words.join(' ')}: ${reason}; ${hint}`)
  if (shellMetacharacters.test(typedFirst)) throw createRefusalError('it needs a shell')
  const app = resolveNodeApp(words, cwd)
  if (typeof app === 'string') {
    throw createRefusalError(
      app,
      /shell command/.test(app)
        ? `run its other steps yourself, and ${entryFileHint}`
        : entryFileHint,
    )
  }
  const [, launcher] = launcherPackagePattern.exec(app.path) ?? []
  if (launcher !== undefined) {
    throw createRefusalError(`${launcher} would start your server in a process of its own`)
  }
  if (app.nodePath !== undefined) {
    throw createRefusalError(
      'kids use the same Node.js as preforkd',
      `start preforkd with ${app.nodePath}`,
    )
  }
  const { lifecycleScripts, nodeArgs, path, args, env: assignedVariables } = app
  if (lifecycleScripts.length > 0) {
    const names = lifecycleScripts.map(({ name }) => name)
    const steps = names.filter((name) => name.startsWith('pre')).map((name) => `npm run ${name}`)
    throw createRefusalError(
      `package.json also has a ${names.join(' and a ')} script, which preforkd does not run`,
      `type: ${[...steps, formatDirectCommand(app, cwd)].join(' && ')}`,
    )
  }
  const env = packageManagerPattern.test(first) ? scriptEnvironment(words, cwd) : {}
  return {
    nodeFlags: nodeArgs,
    appAndArgs: [path, ...args],
    assignedVariables,
    env: { ...env, ...assignedVariables },
  }
}

/** The command line that runs the app without its package manager. */
function formatDirectCommand({ env, nodeArgs, path, args }: NodeApp, cwd: string): string {
  const assignments = Object.entries(env).map(([name, value]) => `${name}=${quoteArg(value)}`)
  const file = path.startsWith(`${cwd}/`) ? path.slice(cwd.length + 1) : path
  return [...assignments, 'preforkd', ...[...nodeArgs, file, ...args].map(quoteArg)].join(' ')
}

/** The variables of a package manager that apps commonly rely on. */
function scriptEnvironment(words: readonly string[], cwd: string): NodeJS.ProcessEnv {
  const { name, version } = readPackageJson(cwd)
  const { PATH } = process.env
  return {
    ...(PATH !== undefined && { PATH: prependBinDirectory(PATH, cwd) }),
    npm_lifecycle_event: words[/^run(-script)?$/.test(words[1] ?? '') ? 2 : 1],
    ...(typeof name === 'string' && { npm_package_name: name }),
    ...(typeof version === 'string' && { npm_package_version: version }),
  }
}

/** Puts the project's `node_modules/.bin` first in a PATH. */
export function prependBinDirectory(searchPath: string, cwd: string): string {
  const binDirectory = join(cwd, 'node_modules', '.bin')
  const otherDirectories = searchPath.split(delimiter).filter((each) => each !== binDirectory)
  return [binDirectory, ...otherDirectories].join(delimiter)
}

/** Goes by the name and the content, because a server may be called ecosystem.js too. */
function rejectEcosystemFile(file: string, cwd: string, envFlag: string | undefined): void {
  if (!/^(ecosystem|pm2)\b|\.config\.[cm]?js$|\.(json5?|ya?ml)$/i.test(basename(file))) return
  let text: string
  try {
    text = readFileSync(resolve(cwd, file), 'utf8')
  } catch {
    // Starting it reports why the file cannot be read.
    return
  }
  const hasScriptField = /\bscript['"]?\s*:/.test(text)
  const isCode = /\.[cm]?[jt]s$/i.test(file)
  const onlyExports =
    /\bmodule\.exports\b|\bexport default\b/.test(text) &&
    !/\b(listen|createServer|setInterval)\s*\(/.test(text)
  if (!hasScriptField || (isCode && !onlyExports)) return
  // The redirection would overwrite a file that may have been edited since.
  const ownFile = findConfigurationFile(cwd)
  const migrate = ['preforkd migrate', envFlag, file].filter(Boolean).join(' ')
  const envHint = envFlag ? `; first compare its env with the output of ${migrate}` : ''
  const advice =
    ownFile === undefined
      ? `convert it with ${migrate} > preforkd.config.mjs, and then run preforkd --daemon`
      : `preforkd reads ${basename(ownFile)} instead, so type preforkd --daemon for all its servers, or preforkd start NAME for one${envHint}`
  throw new UsageError(`${file} is a configuration file of pm2: ${advice}`)
}
