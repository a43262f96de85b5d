/** Finds the program of Node.js that an app of pm2 runs. pm2 also starts npm, shells and programs in other languages. */

import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'

export interface NodeProgram {
  /** An absolute path. */
  readonly path: string
  readonly args: readonly string[]
  readonly nodeArgs: readonly string[]
  /** Variables that were set on its command line. */
  readonly env: Readonly<Record<string, string>>
}

/** Programs that only make Node.js understand another language, and the flags that do the same. */
const loaders: Readonly<Record<string, readonly string[]>> = {
  tsx: ['--import', 'tsx'],
  'ts-node': ['--require', 'ts-node/register'],
  'babel-node': ['--require', '@babel/register'],
}

/** Programs that pm2 often runs, and that are no JavaScript. */
const others = /^(python|ruby|perl|php|java|bash|sh|bun|deno|dotnet)[\d.]*$/

/** Flags of Node.js whose value is the next word. */
const withValue = /^(-r|--require|--import|--loader|--experimental-loader|-C|--conditions)$/

/** A line with one of these needs a shell. */
const shellSigns = /[&|;<>$`()*]/

/** Scripts of npm may run other scripts, but not for ever. */
const deepest = 5

/** Splits a line into words, as pm2 does with the arguments of an app. */
export function wordsOf(line: string): string[] {
  const words = line.match(/(?:[^\s"']+|"[^"]*"|'[^']*')+/g) ?? []
  return words.map((word) => word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'))
}

/** Returns the program behind a command that runs in a directory, or a sentence that says why there is none. */
export function programOf(words: readonly string[], from: string, depth = 0): NodeProgram | string {
  const [first = '', ...rest] = words
  const name = basename(first)
  const again = (next: readonly string[]) => programOf(next, from, depth + 1)
  const [, variable, value = ''] = /^(\w+)=(.*)$/s.exec(first) ?? []
  if (depth > deepest) return 'its scripts call each other'
  if (name === 'cross-env') return again(rest)
  if (variable !== undefined) {
    const program = again(rest)
    return typeof program === 'string'
      ? program
      : { ...program, env: { [variable]: value, ...program.env } }
  }
  if (/^node(js)?$/.test(name)) return byNode(rest, from)
  const loader = loaders[name]
  if (loader !== undefined) return byNode([...loader, ...rest], from)
  if (name === 'npx') return again(rest)
  if (/^(npm|pnpm|yarn)$/.test(name)) {
    const [script = '', ...args] = rest[0] === 'run' ? rest.slice(1) : rest
    const line = scriptOf(script, from)
    if (line === undefined) {
      return `${[name, ...rest].join(' ')} is not a script in ${join(from, 'package.json')}`
    }
    if (shellSigns.test(line)) return `${name} runs a shell command: ${line}`
    return again([...wordsOf(line), ...args.filter((arg) => arg !== '--')])
  }
  return others.test(name) ? notOfNode(first) : inFile(first, rest, from)
}

function byNode(words: readonly string[], from: string): NodeProgram | string {
  let at = 0
  while (words[at]?.startsWith('-')) at += withValue.test(words[at] as string) ? 2 : 1
  const [file, ...args] = words.slice(at)
  if (file === undefined) return 'node is called without a script'
  return { path: found(resolve(from, file)), args, nodeArgs: words.slice(0, at), env: {} }
}

/** Node.js also finds `dist/main` if the file is `dist/main.js`, as in a script of NestJS. It may not be built yet. */
function found(path: string): string {
  if (extname(path) !== '' || statSync(path, { throwIfNoEntry: false })?.isFile()) return path
  return existsSync(join(path, 'index.js')) ? join(path, 'index.js') : `${path}.js`
}

function inFile(file: string, args: readonly string[], from: string): NodeProgram | string {
  const path = resolve(from, file)
  // A command of a package is often a script for the shell, which then starts Node.js.
  const isCommand = !existsSync(path) || basename(dirname(path)) === '.bin'
  const program = (isCommand ? commandOf(basename(file), from) : undefined) ?? path
  if (!isOfNode(program, file.includes('/'))) return notOfNode(file)
  return { path: program, args, nodeArgs: [], env: {} }
}

function notOfNode(file: string): string {
  return `${file} is not a Node.js script`
}

/** The file behind a command of an installed package that has the same name, such as `next`. */
function commandOf(name: string, from: string): string | undefined {
  const directory = join(from, 'node_modules', name)
  const { bin } = packageIn(directory)
  const file = typeof bin === 'object' && bin !== null ? (bin as Pack)[name] : bin
  return typeof file === 'string' ? join(directory, file) : undefined
}

function scriptOf(name: string, from: string): string | undefined {
  const { scripts } = packageIn(from)
  const line = (scripts as Pack | undefined)?.[name]
  return typeof line === 'string' ? line : undefined
}

type Pack = Readonly<Record<string, unknown>>

function packageIn(directory: string): Pack {
  try {
    return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  } catch {
    return {}
  }
}

/**
 * By its name, or by its first bytes: pm2 too takes a text without an ending for JavaScript. If there is no such file yet, the
 * answer is `unread`.
 */
function isOfNode(path: string, unread: boolean): boolean {
  if (/\.[cm]?[jt]s$/.test(path)) return true
  if (extname(path) !== '') return false
  const head = headOf(path)
  if (head === undefined) return unread
  return !head.includes('\0') && (!head.startsWith('#!') || /^#!.*\bnode\b/.test(head))
}

/** The first bytes of a file; undefined if there is none, as before a build. */
function headOf(path: string): string | undefined {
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
