/** Finds the frozen names in the built package. */

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { currentCheckout } from '../releases.js'
import { listExitCodes, listHelp, serverArgs } from '../surface/command.js'
import { listExports } from '../surface/exports.js'

const dist = join(currentCheckout, 'dist')

/** The oldest releases lack these options. */
const newerExitCases = {
  'a kid fails, and autoRestart is off': [
    ...serverArgs,
    '--kids',
    '1',
    '--auto-restart',
    'off',
    '--kid',
    `sh -c 'echo idle 1 >&$PREFORKD_STATUS_FD; exit 1'`,
  ],
}

/** Lists entry paths, exports, commands, flags, exit codes, variables and shared names. */
export async function listNamesInBuild(): Promise<string[]> {
  const code = readBundles()
  const findNames = (label: string, pattern: RegExp) =>
    [...code.matchAll(pattern)].map(([, name]) => `${label} ${name}`)
  return [
    ...listBundles().map((file) => `path dist/${file}`),
    ...(await listExports(currentCheckout)),
    ...(await listClassNames()),
    ...(await listHelp(currentCheckout)).map(describeFlagUsage),
    ...(await listExitCodes(currentCheckout, newerExitCases)),
    ...findNames('variable', /\b(PREFORKD_[A-Z_]*[A-Z])\b/g),
    ...findNames('symbol', /Symbol\.for\("(preforkd[^"]+)"\)/g),
    ...findNames('message type', /=\s*"(preforkd\.\w+)"/g),
  ]
}

/** Replaces a flag's placeholder by the ways in which it can be used. */
function describeFlagUsage(line: string): string {
  if (!line.startsWith('flag ')) return line
  const [, flag = line, bracket] = /^(.*?) ([<[])/.exec(line) ?? []
  const usage = bracket === '<' ? 'with a value' : bracket === '[' ? 'alone, with a value' : 'alone'
  return `${flag} { ${usage} }`
}

/** Returns the code of all bundles in dist as one text. */
export function readBundles(): string {
  return listBundles()
    .map((file) => readFileSync(join(dist, file), 'utf8'))
    .join('\n')
}

function listBundles(): string[] {
  const files = readdirSync(dist, { recursive: true, encoding: 'utf8' })
  return files.filter((file) => /\.c?js$/.test(file))
}

/**
 * An alias keeps the export of a renamed class, but not `error.name`, and not the symbol by which
 * `instanceof` recognizes objects from another copy of the package.
 */
async function listClassNames(): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(currentCheckout, 'package.json'), 'utf8'))
  const lines: string[] = []
  for (const { default: file } of Object.values<{ default?: string }>(exports)) {
    if (file === undefined) continue
    const module = await import(pathToFileURL(join(currentCheckout, file)).href)
    for (const { name, prototype } of Object.values<{ name: string; prototype?: object }>(module)) {
      if (prototype instanceof Error) lines.push(`error name ${name}`)
      // Before Node.js 24, `Symbol.dispose` is a registered symbol with a key of Node's own.
      const keys = Object.getOwnPropertySymbols(prototype ?? {}).map((symbol) =>
        symbol === Symbol.dispose ? 'dispose' : Symbol.keyFor(symbol),
      )
      lines.push(...keys.flatMap((key) => (key === undefined ? [] : [`symbol ${key}`])))
    }
  }
  return lines
}
