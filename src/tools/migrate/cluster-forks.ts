/** Scans an app's own source, without its packages, for a call to `cluster.fork()`. */

import { readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'

/** The call is nearly always in the entry, or one import away. */
const maxFiles = 200

const clusterModule = `['"](?:node:)?cluster['"]`
const forkCalls = [
  // Also as TypeScript and bundlers write it: `cluster_1.default.fork(`.
  /cluster\w*(?:\.default)?\s*\.fork\s*\(/i,
  new RegExp(String.raw`${clusterModule}\s*\)\s*\.fork\s*\(`),
  new RegExp(
    String.raw`\{[^{}]*\bfork\b[^{}]*\}\s*(?:from\s*|=\s*require\s*\(\s*)${clusterModule}`,
  ),
]
const relativeImport = /\b(?:from|import|require)\s*\(?\s*['"](\.{1,2}\/[^'"]*)['"]/g
const commentLine = /^\s*(?:\/\/|\/?\*).*$/gm
const extensions = ['.js', '.cjs', '.mjs', '.ts', '.cts', '.mts']

export function callsClusterFork(entry: string): boolean {
  const files = new Set([entry])
  for (const file of files) {
    const text = readSource(file).replaceAll(commentLine, '')
    if (forkCalls.some((call) => call.test(text))) return true
    for (const [, specifier = ''] of text.matchAll(relativeImport)) {
      const importedFile = findModule(resolve(dirname(file), specifier))
      if (importedFile !== undefined && files.size < maxFiles) files.add(importedFile)
    }
  }
  return false
}

function findModule(path: string): string | undefined {
  const stems = [path, path.replace(/\.[cm]?js$/, ''), join(path, 'index')]
  return [path, ...stems.flatMap((stem) => extensions.map((each) => stem + each))].find(isFile)
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile()
  } catch {
    return false
  }
}

/** Empty if it cannot be read, as before a build. */
function readSource(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}
