/** Lists the documentation pages. */

import { readdirSync } from 'node:fs'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))

function pagesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith('.md'))
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
    .sort()
}

/** The manual's pages, relative to the project root, such as `docs/http.md`. */
export const manualPages: readonly string[] = pagesIn('docs')

/** All pages for users and developers. */
export const pages: readonly string[] = [
  'README.md',
  'CHANGELOG.md',
  ...manualPages,
  ...pagesIn('examples'),
]
