/**
 * Resolves the command of a pm2 app to a Node.js entry script. pm2 can also run npm, shell scripts
 * and programs in other languages.
 */

import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'

export interface NodeProgram {
  /** An absolute path. */
  readonly path: string
  readonly args: readonly string[]
  readonly nodeArgs: readonly string[]
  /** Environment variables that were assigned on the command line. */
  readonly env: Readonly<Record<string, string>>
}

/** Wrappers that only register a transpiler, and the equivalent Node.js flags. */
const nodeFlagsByWrapper: Readonly<Record<string, readonly string[]>> = {
  tsx: ['--import', 'tsx'],
  'ts-node': ['--require', 'ts-node/register'],
  'babel-node': ['--require', '@babel/register'],
}

/** Interpreters other than Node.js that are common in pm2 apps. */
const foreignInterpreters = /^(python|ruby|perl|php|java|bash|sh|bun|deno|dotnet)[\d.]*$/

/** Node.js flags that take the next argument as their value. */
const flagsWithValue = /^(-r|--require|--import|--loader|--experimental-loader|-C|--conditions)$/

/** A command with one of these characters needs a shell. */
const shellMetacharacters = /[&|;<>$`()*]/

/** npm scripts can call other scripts, so limit the recursion. */
const maxScriptDepth = 5

/** Splits a command line into arguments, as pm2 does. */
export function splitArgs(line: string): string[] {
  const words = line.match(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g) ?? []
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'))
}

/**
 * Resolves a command, run in `cwd`, to a Node.js program. Returns the reason as a string if it is
 * not one.
 */
export function resolveProgram(
  words: readonly string[],
  cwd: string,
  depth = 0,
): NodeProgram | string {
  const [first = '', ...rest] = words
  const name = basename(first)
  const recurse = (next: readonly string[]) => resolveProgram(next, cwd, depth + 1)
  const [, variable, value = ''] = /^(\w+)=(.*)$/s.exec(first) ?? []
  if (depth > maxScriptDepth) return 'its scripts call each other'
  if (name === 'cross-env') return recurse(rest)
  if (variable !== undefined) {
    const program = recurse(rest)
    return typeof program === 'string'
      ? program
      : { ...program, env: { [variable]: value, ...program.env } }
  }
  if (/^node(js)?$/.test(name)) return parseNodeCommand(rest, cwd)
  const loader = nodeFlagsByWrapper[name]
  if (loader !== undefined) return parseNodeCommand([...loader, ...rest], cwd)
  if (name === 'npx') return recurse(rest)
  if (/^(npm|pnpm|yarn)$/.test(name)) {
    const [script = '', ...args] = rest[0] === 'run' ? rest.slice(1) : rest
    const line = findNpmScript(script, cwd)
    if (line === undefined) {
      return `${[name, ...rest].join(' ')} is not a script in ${join(cwd, 'package.json')}`
    }
    if (shellMetacharacters.test(line)) return `${name} runs a shell command: ${line}`
    return recurse([...splitArgs(line), ...args.filter((arg) => arg !== '--')])
  }
  return foreignInterpreters.test(name)
    ? notNodeMessage(first)
    : resolveExecutable(first, rest, cwd)
}

function parseNodeCommand(words: readonly string[], cwd: string): NodeProgram | string {
  let wordIndex = 0
  while (words[wordIndex]?.startsWith('-'))
    wordIndex += flagsWithValue.test(words[wordIndex] as string) ? 2 : 1
  const [file, ...args] = words.slice(wordIndex)
  if (file === undefined) return 'node is called without a script'
  return {
    path: resolveEntryPath(resolve(cwd, file)),
    args,
    nodeArgs: words.slice(0, wordIndex),
    env: {},
  }
}

/**
 * Resolves `dist/main` to `dist/main.js` as Node.js does, which NestJS scripts rely on. The file
 * may not be built yet.
 */
function resolveEntryPath(path: string): string {
  if (extname(path) !== '' || statSync(path, { throwIfNoEntry: false })?.isFile()) return path
  return existsSync(join(path, 'index.js')) ? join(path, 'index.js') : `${path}.js`
}

function resolveExecutable(
  file: string,
  args: readonly string[],
  cwd: string,
): NodeProgram | string {
  const path = resolve(cwd, file)
  // A package's bin entry is often a shell shim that starts Node.js.
  const isCommand = !existsSync(path) || basename(dirname(path)) === '.bin'
  const program = (isCommand ? findPackageBin(basename(file), cwd) : undefined) ?? path
  if (!isNodeScript(program, file.includes('/'))) return notNodeMessage(file)
  return { path: program, args, nodeArgs: [], env: {} }
}

function notNodeMessage(file: string): string {
  return `${file} is not a Node.js script`
}

/** The script behind the bin entry of an installed package of the same name, such as `next`. */
function findPackageBin(name: string, cwd: string): string | undefined {
  const directory = join(cwd, 'node_modules', name)
  const { bin } = readPackageJson(directory)
  const file = typeof bin === 'object' && bin !== null ? (bin as JsonObject)[name] : bin
  return typeof file === 'string' ? join(directory, file) : undefined
}

function findNpmScript(name: string, cwd: string): string | undefined {
  const { scripts } = readPackageJson(cwd)
  const line = (scripts as JsonObject | undefined)?.[name]
  return typeof line === 'string' ? line : undefined
}

type JsonObject = Readonly<Record<string, unknown>>

function readPackageJson(directory: string): JsonObject {
  try {
    return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  } catch {
    return {}
  }
}

/**
 * Whether a file is a Node.js script, judged by its extension or its first bytes. Like pm2, it
 * treats a text file without an extension as JavaScript. Returns `ifMissing` if the file does not
 * exist yet.
 */
function isNodeScript(path: string, ifMissing: boolean): boolean {
  if (/\.[cm]?[jt]s$/.test(path)) return true
  if (extname(path) !== '') return false
  const head = readFileHead(path)
  if (head === undefined) return ifMissing
  return !head.includes('\0') && (!head.startsWith('#!') || /^#!.*\bnode\b/.test(head))
}

/** The first bytes of a file; undefined if it cannot be read, for example before a build. */
function readFileHead(path: string): string | undefined {
  try {
    const fd = openSync(path, 'r')
    const bytes = Buffer.alloc(512)
    const length = readSync(fd, bytes)
    closeSync(fd)
    return bytes.toString('latin1', 0, length)
  } catch {
    return undefined
  }
}
