/** `npm run docs`: rewrites the generated parts of the manual. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generatorByPath } from './generated-pages.js'
import { root } from './pages.js'

for (const [path, generate] of Object.entries(generatorByPath))
  writeFileSync(join(root, path), generate())
