/** Generates the source of a preforkd configuration file from migrated pm2 apps. */

import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { basename, dirname, isAbsolute, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseEnv } from 'node:util'
import { compileFunction } from 'node:vm'
import { workingDirectory } from '../../common/directory.js'
import { escapeInvisibleCharacters } from '../../parent/kids/sanitize.js'
import {
  type Comment,
  type ConfigBuilder,
  type OptionSetting,
  toConfigPath,
} from './config-builder.js'
import type { Ecosystem, Variables } from './ecosystem.js'
import { describeReferences, type EnvReference, splitReferences } from './env-references.js'

export interface SkippedApp {
  readonly name: string
  /** Why preforkd cannot run it, and what to do. */
  readonly reason: string
}

export interface Migration {
  readonly ecosystem: Ecosystem
  /** The directory to which the generated paths are relative. */
  readonly directory: string
  readonly servers: readonly ConfigBuilder[]
  readonly skippedApps: readonly SkippedApp[]
  /** Set if the result imports the ecosystem file: the variables that would differ otherwise. */
  readonly variablesNeedingImport?: readonly string[]
}

/** The options of a generated server that decide its variables. */
interface EvaluatedConfig {
  readonly env?: Variables
  readonly envFile?: string | readonly string[]
  readonly envFileIfExists?: string | readonly string[]
}

/** Arrays and objects that would make a line longer than this are split over several lines. */
const maxLineLength = 80

/** Returns the source of `preforkd.config.mjs`. */
export function generateConfig(migration: Migration): string {
  const { servers } = migration
  const setup = setupLines(migration)
  const exportLines =
    servers.length === 1
      ? ['export default {', ...servers.flatMap((server) => serverLines(server, '  ')), '}']
      : [
          'export default [',
          ...servers.flatMap((server) => ['  {', ...serverLines(server, '    '), '  },']),
          ']',
        ]
  const sections = [headerLines(migration), importLines(setup, migration), setup, exportLines]
  const paragraphs = sections.filter((lines) => lines.length > 0).map((lines) => lines.join('\n'))
  return `${paragraphs.join('\n\n')}\n`
}

/**
 * Runs the generated code on a copy of `process.env`, and creates no directory. Returns that copy
 * and the options of each server.
 */
export function evaluateConfig(migration: Migration): {
  environment: Variables
  configs: readonly EvaluatedConfig[]
} {
  const { ecosystem, directory, servers, variablesNeedingImport } = migration
  const environment = {
    ...(variablesNeedingImport === undefined ? process.env : ecosystem.environment),
  }
  const scope = {
    process: { env: environment },
    configUrl: pathToFileURL(join(directory, 'preforkd.config.mjs')),
    mkdirSync: () => {},
    availableParallelism,
    existsSync,
    readFileSync,
    parseEnv,
  }
  const lines = [
    ...setupLines(migration).map((line) => line.replaceAll('import.meta.url', 'configUrl')),
    'return [',
    ...servers.flatMap((server) => ['{', ...serverLines(server, ''), '},']),
    ']',
  ]
  const configs = compileFunction(lines.join('\n'), Object.keys(scope))(...Object.values(scope))
  return { environment, configs }
}

/** The comments in a generated file that ask the user to act. */
export function findTodoComments(source: string): string[] {
  return source.match(/(?<=^ *)\/\/ (TODO |.* was skipped: ).*/gm) ?? []
}

function headerLines({
  ecosystem,
  directory,
  skippedApps,
  variablesNeedingImport,
}: Migration): string[] {
  const { file, deploy, hasStaticSection, assignedVariables, untrackedVariables } = ecosystem
  const name = basename(file)
  const texts = [`Generated from ${name} by preforkd migrate. Test it with: preforkd --check`]
  if (directory !== workingDirectory() || directory !== dirname(file)) {
    texts[0] += ` (in ${directory}, where this file belongs)`
  }
  if (deploy !== undefined) texts.push('deploy has no equivalent: preforkd only runs servers.')
  if (hasStaticSection)
    texts.push('TODO static: serve these files with nginx or another web server')
  if (variablesNeedingImport !== undefined) {
    texts.push(
      `TODO ${variablesNeedingImport.join(', ') || 'override'}: ${name} overrides or expands what its env files set, so this file imports it: before you delete it, move the code that loads them here`,
    )
  } else if (assignedVariables.length > 0) {
    texts.push(`TODO ${assignedVariables.join(', ')}: ${name} sets it for all apps: add it to env`)
  }
  if (untrackedVariables.length > 0) {
    texts.push(
      `TODO ${untrackedVariables.join(', ')}: ${name} reads it, but this file does not: check the values that depended on it`,
    )
  }
  if (ecosystem.partlyTrackedVariables.length > 0) {
    texts.push(
      `TODO ${ecosystem.partlyTrackedVariables.join(', ')}: ${name} reads it in more places than this file does: check the values that depended on it`,
    )
  }
  if (ecosystem.externallySourcedNames.length > 0) {
    texts.push(
      `TODO ${ecosystem.externallySourcedNames.join(', ')}: ${name} computes it or reads it from elsewhere, but this file has a fixed copy: check that it is no secret and never changes`,
    )
  }
  for (const app of skippedApps) texts.push(`${app.name} was skipped: ${app.reason}`)
  return texts.map(formatComment)
}

/** The statements that do what pm2 or the ecosystem file did before each start. */
function setupLines({
  ecosystem,
  directory,
  servers,
  variablesNeedingImport,
}: Migration): string[] {
  const directories = new Set(servers.flatMap((server) => server.directoriesToCreate))
  directories.delete('.')
  const envFiles = ecosystem.loadedEnvFiles.map(({ path }) => toConfigPath(path, directory))
  return [
    ...(envFiles.length > 0 && variablesNeedingImport === undefined
      ? loadEnvFilesLines(envFiles)
      : []),
    ...[...directories].map((path) => `mkdirSync(${formatPath(path)}, { recursive: true })`),
  ]
}

/** `process.loadEnvFile` would lose the first variable after a byte order mark, unlike dotenv. */
function loadEnvFilesLines(paths: readonly string[]): string[] {
  return [
    `for (const file of [${paths.map(formatPath).join(', ')}]) {`,
    "  const text = existsSync(file) ? readFileSync(file, 'utf8').trim() : ''",
    '  Object.assign(process.env, { ...parseEnv(text), ...process.env })',
    '}',
  ]
}

function importLines(setup: readonly string[], migration: Migration): string[] {
  const { ecosystem, directory, servers, variablesNeedingImport } = migration
  const fsNames = ['existsSync', 'mkdirSync', 'readFileSync'].filter((name) =>
    setup.some((line) => line.includes(`${name}(`)),
  )
  const lines = fsNames.length > 0 ? [`import { ${fsNames.join(', ')} } from 'node:fs'`] : []
  if (servers.some(({ settings }) => settings.some(({ sourceCode }) => sourceCode !== undefined))) {
    lines.push("import { availableParallelism } from 'node:os'")
  }
  if (fsNames.includes('readFileSync')) lines.push("import { parseEnv } from 'node:util'")
  if (variablesNeedingImport !== undefined) {
    lines.push(`import ${formatUrl(toConfigPath(ecosystem.file, directory))}`)
  }
  return lines
}

/** An expression for a path that does not depend on the working directory. */
function formatPath(path: string): string {
  if (isAbsolute(path)) return formatString(path)
  return `new URL(${formatUrl(path)}, import.meta.url)`
}

function formatUrl(path: string): string {
  return formatString(path.replaceAll(/[%#?\\]/g, encodeURIComponent))
}

/** Formats a one-line comment, in which values from pm2 can neither end the line nor hide text. */
function formatComment(text: string): string {
  return `// ${escapeInvisibleCharacters(describeReferences(text).replaceAll(/[^\S ]+/g, ' '))}`
}

const commentPrefixes: Readonly<Record<Comment['kind'], string>> = {
  todo: 'TODO ',
  guess: 'GUESS ',
  note: '',
}

function serverLines({ settings, comments }: ConfigBuilder, indent: string): string[] {
  const commentLines = Object.entries(commentPrefixes).flatMap(([kind, prefix]) =>
    comments
      .filter((comment) => comment.kind === kind)
      .map(({ subjectNames, text }) =>
        formatComment(`${prefix}${subjectNames.join(', ')}: ${text}`),
      ),
  )
  const settingLines = settings.map((each) => {
    const line = `${each.option}: ${formatSetting(each, indent)},`
    return each.comment === undefined ? line : `${line} ${formatComment(each.comment)}`
  })
  return [...settingLines, ...commentLines].map((line) => indent + line)
}

function formatSetting({ option, value, sourceCode }: OptionSetting, indent: string): string {
  if (sourceCode !== undefined) return sourceCode
  if (typeof value !== 'object' || value === null) return formatScalar(value)
  const isArray = Array.isArray(value)
  const members = isArray
    ? value.map(formatScalar)
    : Object.entries(value).map(([key, member]) => `${formatKey(key)}: ${formatScalar(member)}`)
  const oneLine = isArray ? `[${members.join(', ')}]` : `{ ${members.join(', ')} }`
  if (`${indent}${option}: ${oneLine},`.length <= maxLineLength) return oneLine
  const lines = members.map((member) => `${indent}  ${member},\n`).join('')
  return isArray ? `[\n${lines}${indent}]` : `{\n${lines}${indent}}`
}

function isIdentifier(name: string): boolean {
  return /^[a-z_$][\w$]*$/i.test(name)
}

function formatKey(key: string): string {
  return isIdentifier(key) ? key : formatString(key)
}

/** A string with references becomes an expression that reads the variables. */
function formatScalar(value: unknown): string {
  if (typeof value !== 'string') return String(value)
  const parts = splitReferences(value)
  if (parts.every((part) => typeof part === 'string')) return formatString(value)
  const [first] = parts
  if (parts.length === 1 && typeof first === 'object') return formatReference(first)
  const pieces = parts.map((part) =>
    typeof part === 'string'
      ? toJsonString(part)
          .slice(1, -1)
          .replaceAll(/`|\$(?=\{)/g, '\\$&')
      : `\${${formatReference(part)}}`,
  )
  return `\`${pieces.join('')}\``
}

function formatReference({ name, fallback = '' }: EnvReference): string {
  const access = isIdentifier(name) ? `.${name}` : `[${formatString(name)}]`
  return `process.env${access} || ${formatString(fallback)}`
}

function formatString(text: string): string {
  const json = toJsonString(text)
  return /['\\]/.test(json) ? json : `'${json.slice(1, -1)}'`
}

/** `JSON.stringify` leaves U+2028, C1 controls and bidirectional overrides as they are. */
function toJsonString(text: string): string {
  return escapeInvisibleCharacters(JSON.stringify(text))
}
