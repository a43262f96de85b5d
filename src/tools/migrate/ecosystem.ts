/** Loads a pm2 ecosystem file for `preforkd migrate`. */

import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { extname, resolve } from 'node:path'
import { parseEnv } from 'node:util'
import { Lexer, Parser, parse as parseYaml } from 'yaml'
import { decodeText } from '../../common/decode-text.js'
import { workingDirectory } from '../../common/directory.js'
import { firstLineOfError, UsageError } from '../../common/errors.js'
import { isStackOverflow } from '../../common/stack-overflow.js'
import { explainUnreadableFile, isDirectoryMessage } from '../../system/files/unreadable.js'
import {
  computedValuePlaceholder,
  replaceWithReferences,
  splitReferences,
  type ValueByMode,
} from './env-references.js'
import { type Evaluation, evaluateFile } from './evaluate.js'
import { comesFromOutsideFile, looksLikeSecret } from './external-values.js'

/** An object from an ecosystem file, such as an app. Its fields are not validated. */
export type Pm2Object = Readonly<Record<string, unknown>>

export type Variables = Readonly<Record<string, string | undefined>>

/** A file like `.env` that the ecosystem file reads. */
export interface EnvFile {
  readonly path: string
  readonly variables: Variables
}

export interface Ecosystem {
  /** The absolute path of the file. */
  readonly file: string
  /** Their arguments and variables may contain references: see env-references.ts. */
  readonly apps: readonly Pm2Object[]
  /** The `deploy` section, by environment. */
  readonly deploy: Pm2Object | undefined
  /** `apps` and `deploy` with their real values, which must not be written. */
  readonly withRealValues: Pick<Ecosystem, 'apps' | 'deploy'>
  /** `process.env` after the file has run, which all its apps inherit. */
  readonly environment: Variables
  /** Whether it loads env files and mentions dotenv's `override`, which may not show here. */
  readonly mayOverrideVariables: boolean
  /** Whether the file has a `static` section, for pm2's own file server. */
  readonly hasStaticSection: boolean
  /** The env files that it loads into `process.env`, from where all its apps inherit them. */
  readonly loadedEnvFiles: readonly EnvFile[]
  /** The env files that it only parses. */
  readonly parsedEnvFiles: readonly EnvFile[]
  /** The other variables that it puts into `process.env`. */
  readonly assignedVariables: readonly string[]
  /** The variables that it reads, and that no reference names. */
  readonly untrackedVariables: readonly string[]
  /** The variables that it reads more often than references name them, as in a condition. */
  readonly partlyTrackedVariables: readonly string[]
  /** The variables and fields whose values it gets from elsewhere, and that are copied. */
  readonly externallySourcedNames: readonly string[]
}

/** Finds one value in what the file exports. */
type ValueSelector = (exported: unknown) => unknown

/**
 * Runs or parses the file.
 * @throws UsageError with a one-sentence message that names the file
 */
export async function readEcosystem(path: string): Promise<Ecosystem> {
  const file = resolve(path)
  const { real, probeEvaluations } = await loadFile(file)
  if (typeof real.exported !== 'object' || real.exported === null) {
    throw new UsageError(`${file} must export an object or a list of apps, as for pm2`)
  }
  const realApps = listApps(real.exported)
  if (realApps.length === 0 || !realApps.every(isApp)) {
    throw new UsageError(`${file} must define apps as for pm2, each an object with a script`)
  }

  const source = decodeText(readFileSync(file))
  // `__dirname` and the like are no secrets.
  const knownText = [source, file, workingDirectory(), homedir()].join('\n')
  // dotenv ignores a directory, such as a Python virtual environment in `.env`.
  const envFiles = real.envFiles
    .filter((path) => explainUnreadableFile(path) !== isDirectoryMessage)
    .map(readEnvFile)
  const referenceCounts = new Map<string, number>()
  const copiedNames = new Set<string>()
  /** Replaces the value that `select` finds in the export of each run. */
  function insertVariableReferences(select: ValueSelector): unknown {
    if (probeEvaluations === undefined) return select(real.exported)
    const values: ValueByMode = {
      real: select(real.exported),
      ...Object.fromEntries(
        probeEvaluations.map(([mode, { exported }]) => [mode, select(exported)]),
      ),
    }
    const value = replaceWithReferences(values, real.variablesRead, source)
    for (const part of typeof value === 'string' ? splitReferences(value) : []) {
      if (typeof part === 'string') continue
      referenceCounts.set(part.name, (referenceCounts.get(part.name) ?? 0) + 1)
    }
    return value
  }
  /** Withholds a value from outside the file if it looks like a secret. */
  function withholdExternalSecret(name: string, value: unknown): unknown {
    // `addVariables` names the env file instead of such a value.
    const isInEnvFile = envFiles.some(({ variables }) => variables[name] === value)
    if (isInEnvFile || !comesFromOutsideFile(value, knownText)) return value
    if (looksLikeSecret(name, value)) return computedValuePlaceholder
    copiedNames.add(name)
    return value
  }
  /** Protects each variable of an environment by itself, and arguments as a whole. */
  function withholdSecretsInField(field: string, select: ValueSelector): unknown {
    const value = select(real.exported)
    const insertReferencesInMember = (key: string | number) =>
      insertVariableReferences((exported) => toObject(select(exported))[key])
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
      return mapValues(toObject(value), (_, key) =>
        withholdExternalSecret(key, insertReferencesInMember(key)),
      )
    }
    return withholdExternalSecret(
      field,
      Array.isArray(value)
        ? value.map((_, i) => insertReferencesInMember(i))
        : insertVariableReferences(select),
    )
  }

  const apps = realApps.map((app, i) =>
    mapValues(app, (value, field) =>
      mayHoldSecrets(field, value)
        ? withholdSecretsInField(field, (exported) => listApps(exported)[i]?.[field])
        : value,
    ),
  )
  const selectDeploy = (exported: unknown) => toObject(toObject(exported).deploy)
  const deploy = mapValues(selectDeploy(real.exported), (_, name) => ({
    env: withholdSecretsInField('env', (exported) => toObject(selectDeploy(exported)[name]).env),
  }))
  const { environment } = real
  const namesSet = Object.keys(environment).filter(
    (name) => environment[name] !== process.env[name],
  )
  const loadedEnvFiles = envFiles.filter(({ variables }) => {
    const names = Object.keys(variables)
    // Loading leaves no trace if this shell has all of its values already.
    return (
      names.some((name) => namesSet.includes(name)) ||
      names.every((name) => environment[name] === variables[name])
    )
  })
  const runs = [real, ...(probeEvaluations ?? []).map(([, evaluation]) => evaluation)]
  const namesRead = new Set(runs.flatMap(({ variablesRead }) => Object.keys(variablesRead)))
  return {
    file,
    apps,
    deploy: 'deploy' in real.exported ? deploy : undefined,
    withRealValues: { apps: realApps, deploy: selectDeploy(real.exported) },
    environment,
    mayOverrideVariables: loadedEnvFiles.length > 0 && /\boverride\b/.test(source),
    hasStaticSection: 'static' in real.exported,
    loadedEnvFiles,
    parsedEnvFiles: envFiles.filter((envFile) => !loadedEnvFiles.includes(envFile)),
    assignedVariables: namesSet.filter(
      (name) => !loadedEnvFiles.some(({ variables }) => name in variables),
    ),
    untrackedVariables: [...namesRead].filter((name) => !referenceCounts.has(name)),
    partlyTrackedVariables: [...referenceCounts]
      .filter(([name, count]) => (real.readCounts[name] ?? 0) > count)
      .map(([name]) => name),
    externallySourcedNames: [...copiedNames],
  }
}

/** Paths and numbers are needed as they are. A `script` with a space is a whole command line. */
function mayHoldSecrets(field: string, value: unknown): boolean {
  if (/^(script|exec|cmd|command)$/.test(field)) return String(value).includes(' ')
  return /^(env(_.*)?|args|port)$/.test(field)
}

interface LoadedFile {
  readonly real: Evaluation
  /** The runs with other variables that succeeded. Undefined if the file reads no variable. */
  readonly probeEvaluations?: readonly (readonly ['unset' | 'marked', Evaluation])[]
}

async function loadFile(file: string): Promise<LoadedFile> {
  const reason = explainUnreadableFile(file)
  if (reason !== undefined) throw new UsageError(`${file} ${reason}`)
  const type = extname(file).toLowerCase()
  if (type === '.yml' || type === '.yaml') {
    return {
      real: {
        exported: readYaml(file),
        variablesRead: {},
        readCounts: {},
        environment: process.env,
        envFiles: [],
      },
    }
  }
  const json = /^\.json[5c]?$/.test(type) ? decodeText(readFileSync(file)) : undefined
  const real = await evaluateFile(file, json, 'real')
  if (typeof real === 'string') {
    const reason = isStackOverflow(real)
      ? 'a value is too deeply nested, or a function calls itself without end'
      : `${real}${describeRemedy(real)}`
    throw new UsageError(`${file} failed to load: ${reason}`)
  }
  if (Object.keys(real.variablesRead).length === 0) return { real }
  const probeEvaluations = []
  for (const mode of ['unset', 'marked'] as const) {
    const probe = await evaluateFile(file, json, mode)
    const isComparable =
      typeof probe !== 'string' &&
      listApps(probe.exported).length === listApps(real.exported).length
    if (isComparable) probeEvaluations.push([mode, probe] as const)
  }
  return { real, probeEvaluations }
}

function describeRemedy(error: string): string {
  if (/Cannot find (module|package) '[^./]/.test(error)) return '; install its dependencies first'
  return error.includes('in ES module scope') ? '; rename the file to end in .cjs' : ''
}

/**
 * The parser's default of 100 refuses 50 apps that share a base. A "billion laughs" still fails.
 */
const maxAliasCount = 100_000

const maxYamlDepth = 200

/**
 * `parseYaml` is recursive, and V8 aborts the process if the stack overflows while it compiles a
 * regular expression. The first stage of the parser has a stack of its own.
 */
function rejectDeepYaml(text: string): void {
  const parser = new Parser()
  for (const token of new Lexer().lex(text)) {
    Array.from(parser.next(token))
    if (parser.stack.length > maxYamlDepth) throw new Error('a value is too deeply nested')
  }
}

function readYaml(file: string): unknown {
  try {
    const text = decodeText(readFileSync(file))
    rejectDeepYaml(text)
    // pm2's parser supports `<<` merge keys.
    return parseYaml(text, {
      merge: true,
      maxAliasCount,
      logLevel: 'error',
    })
  } catch (error) {
    throw new UsageError(`${file} failed to load: ${firstLineOfError(error).replace(/:$/, '')}`)
  }
}

/** A file that cannot be read has no variables. */
export function readEnvFile(path: string): EnvFile {
  try {
    return { path, variables: { ...parseEnv(decodeText(readFileSync(path))) } }
  } catch {
    // It may exist only in production.
    return { path, variables: {} }
  }
}

function listApps(exported: unknown): Pm2Object[] {
  const { apps, pm2 } = toObject(exported)
  return [apps ?? pm2 ?? exported].flat().map(toObject)
}

function isApp(app: Pm2Object): boolean {
  return Boolean(app.script || app.exec || app.cmd || app.command)
}

/** Returns an empty object for anything that is not an object. */
export function toObject(input: unknown): Pm2Object {
  return typeof input === 'object' && input !== null ? (input as Pm2Object) : {}
}

function mapValues(object: Pm2Object, map: (value: unknown, key: string) => unknown): Pm2Object {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]))
}
