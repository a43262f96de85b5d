/** Turns confusing module loader errors into one sentence with the cause and a remedy. */

import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, extname } from 'node:path'
import { summarizeError } from '../../../common/errors.js'
import { isPathAlias } from './path-aliases.js'

const notInstalledReason = 'is not installed: run npm install'

/** Matches Node's error for a missing module. Captures the module and the file that imports it. */
const moduleNotFoundPattern =
  /^Cannot find (?:module|package) '(.+?)'(?: imported from |\nRequire stack:\n- )(.+)$/m

/** Matches Node's errors for an ES module that is loaded as CommonJS. */
const esmAsCommonJsPattern =
  /^(Unexpected token 'export'|Cannot use import statement outside a module)/

/** Returns the cause and a remedy, or undefined for an unrecognized error. */
export function explainLoadError(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined
  const [, missing, importer = ''] = moduleNotFoundPattern.exec(error.message) ?? []
  if (missing !== undefined) {
    const reason = explainMissingModule(missing, importer)
    return `${importer}${lineOfImport(missing, importer)} imports ${missing}, which ${reason}`
  }
  if (error instanceof SyntaxError && esmAsCommonJsPattern.test(error.message)) {
    const [, file = 'a file'] = /^(.+\.js):\d+$/m.exec(error.stack ?? '') ?? []
    return `${file} is an ES module, but Node.js treats it as CommonJS: rename it to .mjs, or set "type": "module" in package.json`
  }
  const { code } = error as NodeJS.ErrnoException
  if (code === 'ERR_UNKNOWN_FILE_EXTENSION' && /\.[cm]?tsx?\b/.test(error.message)) {
    return `Node.js ${process.versions.node} cannot run TypeScript: use 22.18 or later, or install tsx and pass --import=tsx`
  }
  return undefined
}

function explainMissingModule(name: string, importer: string): string {
  const source = `${name.replace(/\.js$/, '')}.ts`
  if (name.startsWith('/') && existsSync(source))
    return `does not exist: import it as ${basename(source)}, or install tsx and pass --import=tsx`
  if (/^(file:|[./])/.test(name)) return 'does not exist'
  return isPathAlias(name, importer)
    ? 'is a path alias that was not resolved: check its target, and use a bundler or --import=tsx, because Node.js does not read tsconfig.json'
    : notInstalledReason
}

/** What the ESM loader throws for source that was written for a compiler. */
const uncompiledSourcePattern =
  /^(ERR_MODULE_NOT_FOUND|ERR_(UNSUPPORTED|IMPORT)_\w+|ERR_INVALID_MODULE_SPECIFIER|SyntaxError|ReferenceError)$/

/**
 * Explains the failed import of a handler that a require hook such as ts-node's was meant to
 * compile. Retrying with `require()` could run modules twice, and trying that first would change
 * the handlers that Node.js can import.
 */
export function explainSkippedRequireHook(path: string, error: unknown): string | undefined {
  const extension = extname(path)
  const hasHook =
    !/^\.([cm]?js|json|node)$/.test(extension) && extension in createRequire('/').extensions
  if (!hasHook || !(error instanceof Error)) return undefined
  const { code = error.name } = error as NodeJS.ErrnoException
  // Tools such as tsx hook both loaders.
  const mayHaveImportHook = /--(import|(experimental-)?loader)\b/.test(
    `${process.execArgv} ${process.env.NODE_OPTIONS}`,
  )
  const isSkipped =
    code === 'ERR_UNKNOWN_FILE_EXTENSION' ||
    (!mayHaveImportHook && uncompiledSourcePattern.test(code))
  if (!isSkipped || explainLoadError(error)?.endsWith(notInstalledReason)) return undefined
  return `import() skips the require hook for ${extension} files, so use a .cjs file as the handler, with the line module.exports = require('./${basename(path)}'); without the hook: ${summarizeError(error)}`
}

/** Returns `:LINE` for the import statement, or an empty string if it cannot be found. */
function lineOfImport(missingModule: string, importer: string): string {
  const name = missingModule.slice(missingModule.lastIndexOf('/') + 1)
  try {
    const lines = readFileSync(importer, 'utf8').split('\n')
    const line = lines.findIndex(
      (text) => /\b(import|from|require)\b/.test(text) && text.includes(name),
    )
    return line < 0 ? '' : `:${line + 1}`
  } catch {
    return ''
  }
}
