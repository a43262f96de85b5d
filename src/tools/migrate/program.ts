/** Finds the Node.js program of a pm2 app, and translates its command line. */

import { existsSync, realpathSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { isFile } from '../../common/directory.js'
import {
  type NodeProgram,
  resolveProgram,
  shellMetacharacters,
  splitArgs,
} from '../../common/resolve-program.js'
import { type NodeFlag, parseNodeFlags, pathFlags } from '../../options/node-flags.js'
import { type ConfigBuilder, toConfigPath } from './config-builder.js'
import { computedValue } from './env-references.js'
import { expandHome, type Pm2Fields } from './fields.js'

/** The absolute paths of the app's working directory and of the configuration's directory. */
export interface AppDirectories {
  readonly cwd: string
  readonly directory: string
}

const nodeInterpreter = /^(none|(.*\/)?node(js)?(@.*)?)$/
const packageManager = /^(.*\/)?(npm|npx|pnpm|yarn)$/

/** Packages whose command runs the app in a child process, which cannot share the kids' ports. */
const launcherPath =
  /\/node_modules\/(?:\.bin\/)?(nodemon|@nestjs\/cli|nest|wrangler|concurrently|npm-run-all2?|ts-node-dev|node-dev|dotenv-cli|@dotenvx\/dotenvx|env-cmd|react-scripts|turbo|nx|forever|supervisor)(?:\/|$)/

/** Returns the app's Node.js program, or why preforkd cannot run it and what to do. */
export function findProgram(fields: Pm2Fields, cwd: string): NodeProgram | string {
  const script = expandHome(fields.get('script'))
  if (script === 'serve') {
    return 'pm2 itself serves these files, so use nginx or another web server instead'
  }
  const program = resolveCommand(fields, script, cwd)
  if (typeof program !== 'string') return program
  if (/ is not (installed|a script) in /.test(program)) {
    return `${program}, so run migrate where the app and its dependencies are installed`
  }
  return / is not a Node\.js script$|call each other$/.test(program)
    ? `${program}, so run it with systemd`
    : `${program}, so set script to the Node.js program itself, or run it with systemd`
}

function resolveCommand(fields: Pm2Fields, script: string, cwd: string): NodeProgram | string {
  if (script === computedValue)
    return 'its script is computed from environment variables or has a secret from elsewhere'
  if (isCommandLine(script, cwd)) {
    if (shellMetacharacters.test(script)) return `its script is a shell command: ${script}`
    return resolveProgram(splitArgs(script), cwd)
  }
  const args = toArgList(fields.get('args'))
  const interpreterWords = usesOwnInterpreter(fields)
    ? [String(fields.get('interpreter')), ...toArgList(fields.get('node_args'))]
    : []
  return resolveProgram([...interpreterWords, script, ...args], cwd)
}

/** pm2 passes a `script` with a space to a shell. */
function isCommandLine(script: string, cwd: string): boolean {
  return script.includes(' ') && !isFile(resolve(cwd, script))
}

/** Whether `interpreter` is more than Node.js, or than the shell that yarn once needed. */
function usesOwnInterpreter(fields: Pm2Fields): boolean {
  const interpreter = String(fields.get('interpreter') ?? 'node')
  if (packageManager.test(String(fields.get('script')))) return false
  return !nodeInterpreter.test(interpreter)
}

/** Splits a string as pm2 does: it removes quotes only around a whole argument. */
function toArgList(input: unknown): string[] {
  if (Array.isArray(input)) return input.map(String)
  const words = String(input ?? '').match(/(?:[^\s"'=]+=)?(?:"[^"]*"|'[^']*')|\S+/g) ?? []
  return words.map((word) => word.replace(/^(["'])(.*)\1$/s, '$2')).filter((word) => word.trim())
}

/** The name of the launcher, if the program is one that runs the app in a child process. */
export function findLauncher({ path, args }: NodeProgram): string | undefined {
  if (/\/node_modules\/(\.bin\/)?(next|nuxt|nuxi)\b/.test(path) && args[0] === 'dev') {
    return 'its development server'
  }
  return launcherPath.exec(path)?.[1]
}

/** Adds the script, its arguments, its working directory and its Node.js flags. */
export function addProgram(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  program: NodeProgram,
  directories: AppDirectories,
): void {
  const { cwd, directory } = directories
  builder.set('app', toConfigPath(program.path, directory), 'script')
  if (program.args.some((arg) => arg.includes(computedValue))) {
    builder.todo(
      'args',
      'omitted, because they are computed from the environment or have a secret from elsewhere: set appArgs',
    )
  } else if (program.args.length > 0) builder.set('appArgs', program.args, 'args')
  if (fields.has('args') && isCommandLine(expandHome(fields.get('script')), cwd)) {
    builder.note('args', 'omitted, because pm2 ignores them if script contains a space')
  }
  if (fields.has('cwd')) builder.set('chdir', toConfigPath(cwd, directory), 'cwd')
  addNodeFlags(builder, collectNodeFlags(builder, fields, program), directories)
  if (/\.zip\/|\/\.yarn\//.test(program.path)) {
    builder.todo(
      'app',
      'Yarn has the version of the package in this path: change it at each update',
    )
  } else if (!isFile(program.path)) {
    builder.note('script', 'the file does not exist here: build or install it before you start')
  }
  for (const { name, command } of program.lifecycleScripts) {
    builder.todo(name, `preforkd does not run this script, so run it when you deploy: ${command}`)
  }
  const nodePath = program.nodePath ?? String(fields.get('interpreter') ?? '')
  if (/\/node(js)?$|^node@/.test(nodePath) && !isOwnNode(resolve(cwd, expandHome(nodePath)))) {
    builder.todo(
      'interpreter',
      `kids use the Node.js that runs preforkd, so run it with ${nodePath}`,
    )
  }
}

function isOwnNode(path: string): boolean {
  return existsSync(path) && realpathSync(path) === process.execPath
}

function collectNodeFlags(
  builder: ConfigBuilder,
  fields: Pm2Fields,
  program: NodeProgram,
): NodeFlag[] {
  const explicitArgs = usesOwnInterpreter(fields) ? [] : toArgList(fields.get('node_args'))
  const script = String(fields.get('script'))
  if (explicitArgs.length > 0 && (packageManager.test(script) || script.includes(' '))) {
    builder.note('node_args', 'they now apply to the app; under pm2 they never reached it')
  }
  const words = [...explicitArgs, ...program.nodeArgs]
  if (/\.[cm]?tsx?$/.test(program.path) && words.length === 0) {
    const text = "Node.js 22.18 and later strip types; otherwise add nodeArgs: ['--import', 'tsx']"
    builder.guess(basename(program.path), text)
  }
  // pm2 applies source maps to stack traces by default.
  const usesSourceMaps = fields.get('source_map_support') ?? existsSync(`${program.path}.map`)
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
  for (const { name, value, words } of flags) {
    if (name === '--inspect') debuggerAddress = value ?? 'on'
    else if (/^--env-file(-if-exists)?$/.test(name) && value) {
      builder.addEnvFile(name === '--env-file' ? 'envFile' : 'envFileIfExists', rebasePath(value))
      builder.pm2EnvFiles.push(rebasePath(value))
    } else if (!builder.check('nodeArgs', words, 'node_args')) continue
    else if (value === undefined || !(pathFlags.has(name) || /^\.\.?\//.test(value))) {
      nodeArgs.push(...words)
    } else if (words.length === 2) nodeArgs.push(name, rebasePath(value))
    else nodeArgs.push(`${name}=${rebasePath(value)}`)
  }
  if (nodeArgs.length > 0) builder.set('nodeArgs', nodeArgs, 'node_args')
  if (debuggerAddress !== undefined) builder.set('inspectKids', debuggerAddress, 'node_args')
}
