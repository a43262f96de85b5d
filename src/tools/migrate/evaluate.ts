/**
 * Runs a JavaScript or JSON ecosystem file in a child process, and records how it uses the
 * environment. A new process has an empty module cache, so the file can run again with other
 * variables.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'

/**
 * What the file gets when it reads a variable: its real value, undefined, or a marker that contains
 * the variable's name.
 */
type EnvironmentMode = 'real' | 'unset' | 'marked'

export interface Evaluation {
  /** What the file exports. `undefined` inside it has become `null`. */
  readonly exported: unknown
  /** The variables that the file read, each with the value that it got. */
  readonly variablesRead: Readonly<Record<string, string | null>>
  /** How often the file read each of them. */
  readonly readCounts: Readonly<Record<string, number>>
  /** `process.env` after the file has run. */
  readonly environment: Readonly<Record<string, string | undefined>>
  /** The absolute paths of the files like `.env` that it tried to read. */
  readonly envFiles: readonly string[]
}

/** Matches a marker. Changes of letter case and URL encoding destroy one, as they should. */
export const markerPattern = /\uE000Env:([^\uE001]*)\uE001/g

const timeoutMs = 10_000

/** It reads its request from stdin, and writes an `Evaluation` or an error to fd 3. */
const childSource = String.raw`
const fs = require('node:fs')
const path = require('node:path')
const url = require('node:url')
const { file, json, mode } = JSON.parse(fs.readFileSync(0, 'utf8'))
const realEnv = process.env
const variablesRead = {}
const readCounts = {}
const envFiles = new Set()

function recordEnvFiles(object, method) {
  const original = object[method]
  if (original === undefined) return
  object[method] = (...args) => {
    const name = args[0] instanceof URL ? url.fileURLToPath(args[0]) : String(args[0] ?? '.env')
    if (/(^|\.)env(\.|$)/.test(path.basename(name)) && !/\.([cm]?[jt]s|json|ya?ml)$/.test(name)) {
      envFiles.add(path.resolve(name))
    }
    return original.apply(object, args)
  }
}
recordEnvFiles(fs, 'readFileSync')
recordEnvFiles(process, 'loadEnvFile')
require('node:module').syncBuiltinESMExports()

process.env = new Proxy(realEnv, {
  get(target, name) {
    const caller = new Error().stack.split('\n')[2] ?? ''
    const isInternal = /[( ]node:|node_modules.dotenv./.test(caller)
    if (typeof name !== 'string' || name in Object.prototype || isInternal) return target[name]
    const marker = '\uE000Env:' + name + '\uE001'
    variablesRead[name] = { real: target[name], marked: marker }[mode]
    readCounts[name] = (readCounts[name] ?? 0) + 1
    return variablesRead[name]
  },
  set: (target, name, value) => Reflect.set(target, name, value),
})

async function evaluate() {
  // pm2 allows comments and any other JavaScript syntax in JSON.
  // The comma operator makes it an expression, and adds no token that an error could name.
  const module = json !== undefined
    ? { default: require('node:vm').runInThisContext('0,' + json) }
    : await import(url.pathToFileURL(file))
  const exported = module.default ?? { ...module }
  const evaluation = {
    exported, variablesRead, readCounts, environment: realEnv, envFiles: [...envFiles],
  }
  return JSON.stringify(evaluation, (_, value) => value ?? null)
}
evaluate()
  .catch((error) => JSON.stringify({ error: String(error).split('\n')[0] }))
  .then((result) => {
    fs.writeFileSync(3, result)
    process.exit()
  })
`

/**
 * Returns the reason as a string if the file fails. `json` is the text of a JSON file. What the
 * file prints goes to stderr, to keep it out of the generated configuration.
 */
export async function evaluateFile(
  file: string,
  json: string | undefined,
  mode: EnvironmentMode,
): Promise<Evaluation | string> {
  const output = mode === 'real' ? 2 : 'ignore'
  const child = spawn(process.execPath, ['--input-type=commonjs', '--eval', childSource], {
    stdio: ['pipe', output, output, 'pipe'],
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  })
  // EPIPE means that the child has exited, which is reported below.
  child.stdin?.on('error', () => {}).end(JSON.stringify({ file, json, mode }))
  const [result, [code, signal]] = await Promise.all([
    text(child.stdio[3] as NodeJS.ReadableStream),
    once(child, 'exit'),
  ])
  if (child.killed) return `timed out after ${timeoutMs / 1_000} s`
  if (result === '') return `it exited with ${signal ?? `code ${code}`}`
  const parsed = JSON.parse(result)
  return parsed.error ?? parsed
}
