/**
 * Resolves a command line, such as `npm start` or `tsx server.ts`, to the Node.js app that it
 * runs. It runs none of these commands.
 */

import { closeSync, existsSync, openSync, readFileSync, readSync, realpathSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { decodeText } from '../../common/decode-text.js'
import { findInPath, isFile, isSameFile, listDirectoriesUpFrom } from '../../common/directory.js'
import { withoutPnpmVersion } from '../../common/pnpm-paths.js'
import { tryReadLink } from '../../common/read-link.js'
import { findPnpBin, pnpNodeFlags } from '../../common/yarn-pnp.js'
import { probeNodeFlag } from './node-flag-probe.js'

export interface NodeApp {
  /** An absolute path. */
  readonly path: string
  readonly args: readonly string[]
  readonly nodeArgs: readonly string[]
  /** Environment variables that were assigned on the command line. */
  readonly env: Readonly<Record<string, string>>
  /** The scripts that the package manager would also run, such as `prestart`. */
  readonly lifecycleScripts: readonly LifecycleScript[]
  /** The Node.js executable, if the command names one by its path. */
  readonly nodePath?: string
}

/** A `pre` or `post` script in package.json. */
interface LifecycleScript {
  readonly name: string
  readonly command: string
}

/** Wrappers that only register a transpiler, and the equivalent Node.js flags. */
const nodeFlagsByWrapper: ReadonlyMap<string, readonly string[]> = new Map([
  ['tsx', ['--import', 'tsx']],
  ['ts-node', ['--require', 'ts-node/register']],
  ['babel-node', ['--require', '@babel/register']],
])

/** The flags of ts-node, and the variables that `ts-node/register` reads instead. */
const tsNodeVariablesByFlag: ReadonlyMap<string, string> = new Map([
  ['-T', 'TS_NODE_TRANSPILE_ONLY'],
  ['--transpile-only', 'TS_NODE_TRANSPILE_ONLY'],
  ['--transpileOnly', 'TS_NODE_TRANSPILE_ONLY'],
  ['--files', 'TS_NODE_FILES'],
  ['-P', 'TS_NODE_PROJECT'],
  ['--project', 'TS_NODE_PROJECT'],
])

/** Common interpreters other than Node.js. */
const nonNodeInterpreterPattern = /^(python|ruby|perl|php|java|bash|sh|bun|deno|dotnet)[\d.]*$/

/** The flags of ts-node that take the next argument as their value. */
const tsNodeFlagsWithValue: ReadonlySet<string> = new Set(['-P', '--project'])

/** A command with one of these characters needs a shell. */
export const shellMetacharacters = /[&|;<>$`()*]/

/** npm scripts can call other scripts, so limit the recursion. */
const maxScriptDepth = 5

/** pnpm's shims have about 2 kB, most of it a NODE_PATH. */
const maxShimBytes = 65_536

/** Splits a command line into arguments, and removes their quotes. */
export function splitArgs(line: string): string[] {
  const words = line.match(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g) ?? []
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'))
}

/** Quotes an argument for `/bin/sh`, if it needs that. */
export function quoteArg(word: string): string {
  return /^[\w./:=@,+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}

/**
 * Resolves a command, run in `cwd`, to a Node.js app. Returns the reason as a string if it is
 * not one.
 */
export function resolveNodeApp(words: readonly string[], cwd: string, depth = 0): NodeApp | string {
  const [first = '', ...rest] = words
  const name = basename(first)
  const [, variable, value = ''] = /^(\w+)=(.*)$/s.exec(first) ?? []
  if (variable !== undefined) {
    const app = resolveNodeApp(rest, cwd, depth)
    if (typeof app === 'string') return app
    return { ...app, env: { [variable]: value, ...app.env } }
  }
  if (name === 'cross-env' || name === 'env') return resolveNodeApp(rest, cwd, depth)
  if (name === 'npx') {
    return resolveNodeApp(/^(-y|--yes)$/.test(rest[0] ?? '') ? rest.slice(1) : rest, cwd, depth)
  }
  if (/^node(js)?$/.test(name)) {
    const app = parseNodeCommand(rest, cwd)
    return typeof app === 'string' || first === name ? app : { ...app, nodePath: first }
  }
  if (nodeFlagsByWrapper.has(name)) return parseWrapperCommand(name, rest, cwd)
  if (name === 'yarn') return withPnpFlags(resolvePackageScript(name, rest, cwd, depth), cwd)
  if (/^p?npm$/.test(name)) return resolvePackageScript(name, rest, cwd, depth)
  return nonNodeInterpreterPattern.test(name)
    ? notNodeMessage(first)
    : resolveExecutable(first, rest, cwd)
}

function withPnpFlags(app: NodeApp | string, cwd: string): NodeApp | string {
  if (typeof app === 'string') return app
  const flags = pnpNodeFlags(cwd)
  // They come first, because other preloads are packages too.
  const otherFlags = app.nodeArgs.filter((flag) => !flags.includes(flag))
  return { ...app, nodeArgs: [...flags, ...otherFlags] }
}

function resolvePackageScript(
  manager: string,
  words: readonly string[],
  cwd: string,
  depth: number,
): NodeApp | string {
  if (depth >= maxScriptDepth) return 'its scripts call each other'
  const [script = '', ...args] = /^run(-script)?$/.test(words[0] ?? '') ? words.slice(1) : words
  const isDefaultStart = script === 'start' && existsSync(join(cwd, 'server.js'))
  const line = findNpmScript(script, cwd) ?? (isDefaultStart ? 'node server.js' : undefined)
  if (line === undefined) {
    // Yarn and pnpm also run commands, as in `yarn node server.js` and `pnpm exec next start`.
    const command = script === 'exec' ? args : [script, ...args]
    const [name = ''] = command
    if (manager !== 'npm' && (name === 'node' || isInstalledCommand(name, cwd))) {
      return resolveNodeApp(command, cwd, depth + 1)
    }
    return `${[manager, ...words].join(' ')} is not a script in ${join(cwd, 'package.json')}`
  }
  if (shellMetacharacters.test(line)) return `${manager} runs a shell command: ${line}`
  // Unlike the others, npm takes the flags before `--` for itself, such as --prefix.
  const dashesIndex = args.includes('--') ? args.indexOf('--') : args.length
  const npmFlag = args.slice(0, dashesIndex).find((arg) => /^-(?!s$|-silent$)/.test(arg))
  if (manager === 'npm' && npmFlag !== undefined) {
    return `${npmFlag} is a flag for npm itself, unless it follows --`
  }
  const scriptArgs = args.filter(
    (arg, i) => i > dashesIndex || (i < dashesIndex && !(manager === 'npm' && arg[0] === '-')),
  )
  const app = resolveNodeApp([...splitArgs(line), ...scriptArgs], cwd, depth + 1)
  if (typeof app === 'string') return app
  const lifecycleScripts = [`pre${script}`, `post${script}`].flatMap((name) => {
    const command = findNpmScript(name, cwd)
    return command ? [{ name, command }] : []
  })
  return { ...app, lifecycleScripts: [...lifecycleScripts, ...app.lifecycleScripts] }
}

/** Replaces a wrapper and its own flags with what Node.js understands. */
function parseWrapperCommand(
  wrapper: string,
  words: readonly string[],
  cwd: string,
): NodeApp | string {
  if (wrapper === 'tsx' && words[0] === 'watch') return 'tsx watch runs it in a child process'
  const app = parseNodeCommand(words, cwd)
  if (typeof app === 'string') return app
  const nodeArgs = [...(nodeFlagsByWrapper.get(wrapper) ?? [])]
  const env: Record<string, string> = {}
  const flags = [...app.nodeArgs]
  for (let flag = flags.shift(); flag !== undefined; flag = flags.shift()) {
    const [name = '', inlineValue] = flag.split(/=(.*)/s)
    const values = takesNextWord(flag, flags[0]) ? flags.splice(0, 1) : []
    const variable = wrapper === 'ts-node' ? tsNodeVariablesByFlag.get(name) : undefined
    if (variable !== undefined) env[variable] = inlineValue ?? values[0] ?? 'true'
    else if (probeNodeFlag(flag) !== undefined) nodeArgs.push(flag, ...values)
    else return `${name} is a flag of ${wrapper} that Node.js does not have`
  }
  return { ...app, nodeArgs, env }
}

/** Whether `next` is the value of `flag`. As in Node.js, such a value never starts with a dash. */
function takesNextWord(flag: string, next: string | undefined): boolean {
  if (flag.includes('=') || next === undefined || next.startsWith('-')) return false
  return tsNodeFlagsWithValue.has(flag) || probeNodeFlag(flag) === 'open'
}

function parseNodeCommand(words: readonly string[], cwd: string): NodeApp | string {
  let wordIndex = 0
  while (words[wordIndex]?.startsWith('-'))
    wordIndex += takesNextWord(words[wordIndex] as string, words[wordIndex + 1]) ? 2 : 1
  const nodeArgs = words.slice(0, wordIndex)
  const [file, ...args] = words.slice(wordIndex)
  if (file === undefined || nodeArgs.some((flag) => /^(-e|-p|--eval|--print|--run)\b/.test(flag))) {
    return 'node is called without a script'
  }
  const path = resolveEntryPath(resolve(cwd, file))
  return { path, args, nodeArgs, env: {}, lifecycleScripts: [] }
}

/**
 * Resolves `dist/main` to `dist/main.js`, and a directory to its main file, as Node.js does. The
 * file may not be built yet.
 */
function resolveEntryPath(path: string): string {
  const file = [path, `${path}.js`].find(isFile)
  if (file !== undefined) return file
  const { main } = readPackageJson(path)
  if (typeof main === 'string' && resolve(path, main) !== path) {
    return resolveEntryPath(resolve(path, main))
  }
  // What exists here is a directory.
  if (existsSync(path)) return join(path, 'index.js')
  return extname(path) === '' ? `${path}.js` : path
}

function resolveExecutable(file: string, args: readonly string[], cwd: string): NodeApp | string {
  const path = resolve(cwd, file)
  const name = basename(file)
  const isBareName = name === file
  // A package's bin entry is often a shell shim that starts Node.js.
  const isCommand = (isBareName && !isFile(path)) || basename(dirname(path)) === '.bin'
  const command = isCommand
    ? findPackageBin(name, isBareName ? cwd : dirname(dirname(dirname(path))))
    : undefined
  const pnpCommand = isCommand && command === undefined ? findPnpBin(name, cwd) : undefined
  const toApp = (script: string): NodeApp | string =>
    isNodeScript(script)
      ? { path: script, args, nodeArgs: [], env: {}, lifecycleScripts: [] }
      : notNodeMessage(file)
  if (pnpCommand !== undefined) return withPnpFlags(toApp(pnpCommand), cwd)
  if (command === undefined && isBareName && extname(file) === '' && !existsSync(path)) {
    const globalCommand = findInPath(name)
    return globalCommand === undefined ? `${file} is not installed in ${cwd}` : toApp(globalCommand)
  }
  return toApp(command ?? (existsSync(path) ? resolveEntryPath(path) : path))
}

function notNodeMessage(file: string): string {
  return `${file} is not a Node.js script`
}

/**
 * The script behind the bin entry of an installed package, such as `next`. Like npm, it also
 * searches the parent directories, where workspaces keep their packages.
 */
function findPackageBin(name: string, cwd: string): string | undefined {
  const script = findBinByName(name, cwd)
  if (script !== undefined && isNodeScript(script)) return script
  // The entry is missing, or it is a shell shim of an unknown form.
  return findBinOfDependency(name, cwd) ?? script
}

function findBinOfDependency(name: string, cwd: string): string | undefined {
  const directories = listDirectoriesUpFrom(cwd)
  for (const project of directories) {
    const { dependencies, devDependencies, optionalDependencies } = readPackageJson(project)
    const names = Object.keys(
      Object.assign({}, dependencies, devDependencies, optionalDependencies),
    )
    for (const dependency of names) {
      const directory = listDirectoriesUpFrom(project)
        .map((each) => join(each, 'node_modules', dependency))
        .find(existsSync)
      const script = directory && readBinField(name, directory)
      if (script !== undefined) return script
    }
  }
  return undefined
}

/** A `bin` field that is only a path provides the command that is named like its package. */
function readBinField(name: string, directory: string): string | undefined {
  const { bin } = readPackageJson(directory)
  const bins = typeof bin === 'string' ? { [basename(directory)]: bin } : bin
  const file = (bins as JsonObject | null | undefined)?.[name]
  return typeof file === 'string' ? join(directory, file) : undefined
}

function findBinByName(name: string, cwd: string): string | undefined {
  const script = readBinField(name, join(cwd, 'node_modules', name))
  if (script !== undefined) return script
  // The package may have another name than its command.
  const link = join(cwd, 'node_modules', '.bin', name)
  if (isFile(link)) return resolveBinEntry(link, cwd)
  return dirname(cwd) === cwd ? undefined : findBinByName(name, dirname(cwd))
}

/** The last line of a shell script that pnpm writes in place of a symlink. */
const pnpmShimPattern = /^\s*exec node +"\$basedir\/([^"]+)" "\$@"$/m

/**
 * The script that an entry of `node_modules/.bin` runs. Only the entry itself is resolved, because
 * the other symlinks on the way lead to one release or one version of the package.
 */
function resolveBinEntry(entry: string, cwd: string): string {
  const target = tryReadLink(entry)
  if (target !== undefined) {
    const script = resolve(dirname(entry), target)
    return isSameFile(script, entry) ? withoutPnpmVersion(script, cwd) : realpathSync(entry)
  }
  const [, shimTarget] = pnpmShimPattern.exec(readFileHead(entry, maxShimBytes) ?? '') ?? []
  if (shimTarget === undefined) return entry
  return withoutPnpmVersion(resolve(dirname(entry), shimTarget), cwd)
}

/** Whether a package that is installed for `cwd` provides this command, such as `next`. */
export function isInstalledCommand(name: string, cwd: string): boolean {
  return (
    /^\w[\w-]*$/.test(name) && (findPackageBin(name, cwd) ?? findPnpBin(name, cwd)) !== undefined
  )
}

function findNpmScript(name: string, cwd: string): string | undefined {
  const { scripts } = readPackageJson(cwd)
  const line = (scripts as JsonObject | undefined)?.[name]
  return typeof line === 'string' ? line : undefined
}

type JsonObject = Readonly<Record<string, unknown>>

/** Returns an empty object if the directory has no valid package.json. */
export function readPackageJson(directory: string): JsonObject {
  const file = join(directory, 'package.json')
  // Reading a FIFO would block the parent.
  if (!isFile(file)) return {}
  try {
    return JSON.parse(decodeText(readFileSync(file))) ?? {}
  } catch {
    return {}
  }
}

/**
 * Whether a file is a Node.js script, judged by its extension or its first bytes. Like pm2, it
 * treats a text file without an extension as JavaScript. So is a file that does not exist
 * yet.
 */
function isNodeScript(path: string): boolean {
  if (/\.[cm]?[jt]sx?$/.test(path)) return true
  if (extname(path) !== '') return false
  const head = readFileHead(path)
  if (head === undefined) return true
  return !head.includes('\0') && (!head.startsWith('#!') || /^#!.*\bnode\b/.test(head))
}

/** The first bytes of a file; undefined if it cannot be read, for example before a build. */
function readFileHead(path: string, maxBytes = 512): string | undefined {
  if (!isFile(path)) return undefined
  try {
    const fd = openSync(path, 'r')
    const bytes = Buffer.alloc(maxBytes)
    const length = readSync(fd, bytes)
    closeSync(fd)
    return bytes.toString('utf8', 0, length)
  } catch {
    return undefined
  }
}
