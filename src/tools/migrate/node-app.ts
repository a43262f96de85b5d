/** Finds the entry file of a pm2 app, and translates its command line. */

import { existsSync, realpathSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { isFile } from '../../common/directory.js'
import { type NodeFlag, parseNodeFlags, pathFlags } from '../../options/node-flags.js'
import {
  type NodeApp,
  resolveNodeApp,
  shellMetacharacters,
  splitArgs,
} from '../../system/processes/resolve-app.js'
import { type ConfigBuilder, toConfigPath } from './config-builder.js'
import { computedValuePlaceholder } from './env-references.js'
import { expandHome, type Pm2Fields } from './fields.js'

/** The absolute paths of the app's working directory and of the configuration's directory. */
export interface AppDirectories {
  readonly cwd: string
  readonly directory: string
}

const nodeInterpreterPattern = /^(none|(.*\/)?node(js)?(@.*)?)$/
const packageManagerPattern = /^(.*\/)?(npm|npx|pnpm|yarn)$/

/** Packages whose command runs the app in a child process, which cannot share the kids' ports. */
const launcherPathPattern =
  /\/node_modules\/(?:\.bin\/)?(nodemon|@nestjs\/cli|nest|wrangler|concurrently|npm-run-all2?|ts-node-dev|node-dev|dotenv-cli|@dotenvx\/dotenvx|env-cmd|react-scripts|turbo|nx|forever|supervisor)(?:\/|$)/

/** Returns the app's entry file and arguments, or why preforkd cannot run it and what to do. */
export function findNodeApp(fields: Pm2Fields, cwd: string): NodeApp | string {
  const script = expandHome(fields.get('script'))
  if (script === 'serve') {
    return 'pm2 itself serves these files, so use nginx or another web server instead'
  }
  const nodeApp = resolveCommand(fields, script, cwd)
  if (typeof nodeApp !== 'string') return nodeApp
  if (/ is not (installed|a script) in /.test(nodeApp)) {
    return `${nodeApp}, so run migrate where the app and its dependencies are installed`
  }
  return / is not a Node\.js script$|call each other$/.test(nodeApp)
    ? `${nodeApp}, so run it with systemd`
    : `${nodeApp}, so set script to the Node.js app itself, or run it with systemd`
}

function resolveCommand(fields: Pm2Fields, script: string, cwd: string): NodeApp | string {
  if (script === computedValuePlaceholder)
    return 'its script is computed from environment variables or has a secret from elsewhere'
  if (isCommandLine(script, cwd)) {
    if (shellMetacharacters.test(script)) return `its script is a shell command: ${script}`
    return resolveNodeApp(splitArgs(script), cwd)
  }
  const args = toArgList(fields.get('args'))
  const interpreterWords = usesCustomInterpreter(fields)
    ? [String(fields.get('interpreter')), ...toArgList(fields.get('node_args'))]
    : []
  return resolveNodeApp([...interpreterWords, script, ...args], cwd)
}

/** pm2 passes a `script` with a space to a shell. */
function isCommandLine(script: string, cwd: string): boolean {
  return script.includes(' ') && !isFile(resolve(cwd, script))
}

/** Whether `interpreter` is more than Node.js, or than the shell that yarn once needed. */
function usesCustomInterpreter(fields: Pm2Fields): boolean {
  const interpreter = String(fields.get('interpreter') ?? 'node')
  if (packageManagerPattern.test(String(fields.get('script')))) return false
  return !nodeInterpreterPattern.test(interpreter)
}

/** Splits a string as pm2 does: it removes quotes only around a whole argument. */
function toArgList(input: unknown): string[] {
  if (Array.isArray(input)) return input.map(String)
  const words = String(input ?? '').match(/(?:[^\s"'=]+=)?(?:"[^"]*"|'[^']*')|\S+/g) ?? []
  return words.map((word) => word.replace(/^(["'])(.*)\1$/s, '$2')).filter((word) => word.trim())
}

/** The name of the launcher, if the entry file is one that runs the app in a child process. */
export function findLauncher({ path, args }: NodeApp): string | undefined {
  if (/\/node_modules\/(\.bin\/)?(next|nuxt|nuxi)\b/.test(path) && args[0] === 'dev') {
    return 'its development server'
  }
  return launcherPathPattern.exec(path)?.[1]
}

/** Adds the script, its arguments, its working directory and its Node.js flags. */
export function addAppOptions(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  nodeApp: NodeApp,
  directories: AppDirectories,
): void {
  const { cwd, directory } = directories
  builder.setOption('app', toConfigPath(nodeApp.path, directory), 'script')
  if (nodeApp.args.some((arg) => arg.includes(computedValuePlaceholder))) {
    builder.addTodo(
      'args',
      'omitted, because they are computed from the environment or have a secret from elsewhere: set appArgs',
    )
  } else if (nodeApp.args.length > 0) builder.setOption('appArgs', nodeApp.args, 'args')
  if (fields.has('args') && isCommandLine(expandHome(fields.get('script')), cwd)) {
    builder.addNote('args', 'omitted, because pm2 ignores them if script contains a space')
  }
  if (fields.has('cwd')) builder.setOption('chdir', toConfigPath(cwd, directory), 'cwd')
  addNodeFlags(builder, collectNodeFlags(builder, fields, nodeApp), directories)
  if (/\.zip\/|\/\.yarn\//.test(nodeApp.path)) {
    builder.addTodo(
      'app',
      'Yarn has the version of the package in this path: change it at each update',
    )
  } else if (!isFile(nodeApp.path)) {
    builder.addNote('script', 'the file does not exist here: build or install it before you start')
  }
  for (const { name, command } of nodeApp.lifecycleScripts) {
    builder.addTodo(
      name,
      `preforkd does not run this script, so run it when you deploy: ${command}`,
    )
  }
  const nodePath = nodeApp.nodePath ?? String(fields.get('interpreter') ?? '')
  if (/\/node(js)?$|^node@/.test(nodePath) && !isCurrentNode(resolve(cwd, expandHome(nodePath)))) {
    builder.addTodo(
      'interpreter',
      `kids use the Node.js that runs preforkd, so run it with ${nodePath}`,
    )
  }
}

function isCurrentNode(path: string): boolean {
  return existsSync(path) && realpathSync(path) === process.execPath
}

function collectNodeFlags(builder: ConfigBuilder, fields: Pm2Fields, nodeApp: NodeApp): NodeFlag[] {
  const explicitArgs = usesCustomInterpreter(fields) ? [] : toArgList(fields.get('node_args'))
  const script = String(fields.get('script'))
  if (explicitArgs.length > 0 && (packageManagerPattern.test(script) || script.includes(' '))) {
    builder.addNote('node_args', 'they now apply to the app; under pm2 they never reached it')
  }
  const words = [...explicitArgs, ...nodeApp.nodeArgs]
  if (/\.[cm]?tsx?$/.test(nodeApp.path) && words.length === 0) {
    const text = "Node.js 22.18 and later strip types; otherwise add nodeArgs: ['--import', 'tsx']"
    builder.addGuess(basename(nodeApp.path), text)
  }
  // pm2 applies source maps to stack traces by default.
  const usesSourceMaps = fields.get('source_map_support') ?? existsSync(`${nodeApp.path}.map`)
  if (usesSourceMaps && !fields.has('disable_source_map_support')) {
    if (!words.includes('--enable-source-maps')) words.push('--enable-source-maps')
  }
  return parseNodeFlags(words)
}

/** Translates each flag by itself, so that an unusable one does not take the others with it. */
function addNodeFlags(
  builder: ConfigBuilder,
  flags: readonly NodeFlag[],
  { cwd, directory }: AppDirectories,
): void {
  const rebasePath = (path: string) => toConfigPath(resolve(cwd, path), directory)
  const nodeArgs: string[] = []
  let debuggerAddress: string | undefined
  for (const { name, value, originalArgs } of flags) {
    if (name === '--inspect') debuggerAddress = value ?? 'on'
    else if (/^--env-file(-if-exists)?$/.test(name) && value) {
      builder.addEnvFile(name === '--env-file' ? 'envFile' : 'envFileIfExists', rebasePath(value))
      builder.pm2EnvFiles.push(rebasePath(value))
    } else if (!builder.validateOrAddTodo('nodeArgs', originalArgs, 'node_args')) continue
    else if (value === undefined || !(pathFlags.has(name) || /^\.\.?\//.test(value))) {
      nodeArgs.push(...originalArgs)
    } else if (originalArgs.length === 2) nodeArgs.push(name, rebasePath(value))
    else nodeArgs.push(`${name}=${rebasePath(value)}`)
  }
  if (nodeArgs.length > 0) builder.setOption('nodeArgs', nodeArgs, 'node_args')
  if (debuggerAddress !== undefined) builder.setOption('inspectKids', debuggerAddress, 'node_args')
}
