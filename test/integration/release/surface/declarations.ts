/** Prepares the type declarations of a built checkout, or of a report, for `findTypeChanges`. */

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Test } from 'tap'
import { currentCheckout } from '../releases.js'

/** Writes a declaration file inside the checkout, where its imports of packages resolve. */
export function writeDeclarations(t: Test, getText: (directory: string) => string): string {
  const parent = join(currentCheckout, '.tap/declarations')
  mkdirSync(parent, { recursive: true })
  const directory = mkdtempSync(`${parent}/`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'index.d.ts')
  writeFileSync(file, getText(directory))
  return file
}

/** Returns a file that exports each entry point of a built checkout as a namespace. */
export function declarationsOfBuild(t: Test, folder: string): string {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  return writeDeclarations(t, (directory) =>
    Object.entries<{ types?: string }>(exports)
      .flatMap(([path, { types }]) => {
        if (types === undefined) return []
        const name = `preforkd${path.slice(1)}`.replaceAll(/\W/g, '_')
        const file = relative(directory, join(folder, types.replace(/\.d\.ts$/, '.js')))
        return `import * as ${name} from '${file}'\nexport { ${name} }\n`
      })
      .join(''),
  )
}

/** Returns a file with the declarations in a report of API Extractor. */
export function declarationsOfReport(t: Test, reportFile: string): string {
  const [, code = ''] = /^```ts\n(.*)^```/ms.exec(readFileSync(reportFile, 'utf8')) ?? []
  return writeDeclarations(t, () => code)
}
