/** Lists the documentation pages. */

import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** Reads a file by its path from the project root. */
export function readText(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}

function filesIn(folder: string, extension: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(extension))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort()
}

/** The text of each TypeScript file below a folder, in the order of their paths. */
export function readSources(folder: string): string[] {
  return filesIn(folder, '.ts').map(readText)
}

/** The manual's pages, relative to the project root, such as `docs/reference/handlers.md`. */
export const manualPages: readonly string[] = filesIn('docs', '.md')

export const indexPage = 'docs/README.md'

/** The task pages for the owner of an app. sessions.md is beside them, but is reference. */
export const guidePages: readonly string[] = manualPages.filter(
  (page) => dirname(page) === 'docs' && page !== indexPage && page !== 'docs/sessions.md',
)

/** All pages for users and developers. */
export const pages: readonly string[] = [
  'README.md',
  'CHANGELOG.md',
  '.github/CONTRIBUTING.md',
  ...manualPages,
  ...filesIn('examples', '.md'),
]
