/** Turns confusing module loader errors into one sentence with the cause and a remedy. */

import { readFileSync } from 'node:fs'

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
    const reason = /^(file:|[./])/.test(missing)
      ? 'does not exist'
      : 'is not installed: run npm install'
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
