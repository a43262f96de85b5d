/**
 * Reads an app's own source, without its packages, for the facts that an ecosystem file lacks. It
 * matches text and parses nothing, so each result is a guess.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { isFile } from '../../common/directory.js'

export interface AppSource {
  /** The code of the entry and of the files that it imports. Empty before a build. */
  readonly code: string
  /** The packages that these files import, without Node.js's own modules. */
  readonly importedPackages: readonly string[]
  /** Whether there is code, and every file that it imports by a relative path was read. */
  readonly isComplete: boolean
  /** Whether it has computed imports or path aliases, which may load any file of its project. */
  readonly hasIndirectImports: boolean
}

const maxFiles = 500

const importPattern = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\s]+)['"]/g
/** An import whose specifier is computed, or code that is loaded in another way. */
const dynamicImportPattern = /\b(?:import|require)\s*\(\s*(?!['"][^'"]*['"]\s*\))|\beval\s*\(/
/** Path aliases of TypeScript and bundlers, and subpath imports. */
const aliasPattern = /^([@~]\/|#|src\/|\/)/
const commentLinePattern = /^[ \t]*(?:\/\/|#!|\* |\*\/?$|\/\*(?!.*\*\/.)).*$/gm
const sourceExtensions = ['.js', '.cjs', '.mjs', '.ts', '.cts', '.mts', '.tsx', '.jsx', '.json']

export function scanSource(entry: string): AppSource {
  // Before a build, the source of `dist/main.js` is usually `src/main.ts`.
  const sourceEntry = entry.replace(/^(.*)\/(?:dist|build|lib|out)\/(?:src\/)?/, '$1/src/')
  return scanFiles(new Set([findModule(entry) ?? findModule(sourceEntry) ?? entry]))
}

/** Scans every source file of the entry's project. Undefined if that is unknown or too large. */
export function scanProject(directory: string, entry: string): AppSource | undefined {
  if (!entry.startsWith(`${directory}/`) || !isFile(join(directory, 'package.json')))
    return undefined
  const files = new Set([entry])
  const directories = [directory]
  try {
    for (const parent of directories) {
      for (const child of readdirSync(parent, { withFileTypes: true })) {
        if (child.name.startsWith('.') || child.name === 'node_modules') continue
        if (child.isDirectory()) directories.push(join(parent, child.name))
        else if (/\.[cm]?[jt]sx?$/.test(child.name)) files.add(join(parent, child.name))
      }
      if (files.size + directories.length > maxFiles) return undefined
    }
  } catch {
    // A directory that cannot be read may contain anything.
    return undefined
  }
  return scanFiles(files)
}

/** Reads the files, and those that they import. */
function scanFiles(files: Set<string>): AppSource {
  const packages = new Set<string>()
  let code = ''
  let isComplete = true
  let hasAliases = false
  for (const file of files) {
    const text = readSource(file).replaceAll(commentLinePattern, '')
    code += `${text}\n`
    for (const [, specifier = ''] of text.matchAll(importPattern)) {
      if (specifier.startsWith('.')) {
        const importedFile = findModule(resolve(dirname(file), specifier))
        if (importedFile === undefined || files.size >= maxFiles) isComplete = false
        else if (!importedFile.endsWith('.json')) files.add(importedFile)
      } else if (aliasPattern.test(specifier)) hasAliases = true
      else if (!isBuiltin(specifier)) packages.add(specifier)
    }
  }
  code = code.trim()
  return {
    code,
    importedPackages: [...packages],
    isComplete: isComplete && code !== '',
    hasIndirectImports: hasAliases || dynamicImportPattern.test(code),
  }
}

const clusterModuleSource = `['"](?:node:)?cluster['"]`
const clusterPrimaryPatterns = [
  // Also as TypeScript and bundlers write it: `cluster_1.default.fork(`.
  /cluster\w*(?:\.default)?\s*\.(?:fork\s*\(|isPrimary|isMaster)/i,
  new RegExp(String.raw`${clusterModuleSource}\s*\)\s*\.(?:fork\s*\(|isPrimary|isMaster)`),
  new RegExp(
    String.raw`\{[^{}]*\b(?:fork|isPrimary|isMaster)\b[^{}]*\}\s*(?:from\s*|=\s*require\s*\(\s*)${clusterModuleSource}`,
  ),
]

/** Whether the app has code for the primary of node:cluster. */
export function hasClusterPrimaryBranch({ code }: AppSource): boolean {
  return clusterPrimaryPatterns.some((pattern) => pattern.test(code))
}

/** Whether the app calls `process.send('ready')`. */
export function sendsReadyMessage({ code }: AppSource): boolean {
  return /\bsend\b[^\n]{0,20}\(\s*['"`]ready['"`]/.test(code)
}

/** The variables that the app reads, and that only pm2 or a package manager sets. */
export function findLauncherVariables({ code }: AppSource): string[] {
  const pattern = /\bprocess\.env\.(pm_\w+|PM2_HOME|name|instances|exec_mode|npm_\w+)\b/g
  return [...new Set(Array.from(code.matchAll(pattern), ([, name]) => name as string))]
}

function findModule(path: string): string | undefined {
  const stems = [path, path.replace(/\.[cm]?js$/, ''), join(path, 'index')]
  return [path, ...stems.flatMap((stem) => sourceExtensions.map((each) => stem + each))].find(
    isFile,
  )
}

/** Empty if it cannot be read, as before a build. */
function readSource(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
