/**
 * The `prepare` script, run in a clone and on an install from git. Builds everything, for this
 * platform only.
 */

import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { removePrivateTypes } from './public-types.mjs'
import { hasCurrentPrebuilds } from './stamp.mjs'

/** The tools that node-gyp needs, each with its possible commands. */
const tools = {
  'a C compiler': [process.env.CC, 'cc', 'gcc', 'clang'],
  make: ['make', 'gmake'],
  python3: [process.env.PYTHON, 'python3', 'python'],
}

const isInstalled = (name) =>
  name && spawnSync(name, ['--version'], { stdio: 'ignore' }).status === 0
const missing = Object.keys(tools).filter((tool) => !tools[tool].some(isInstalled))
if (missing.length > 0) {
  console.error(
    `preforkd must be built from source here, which requires a C compiler, make and python3; missing: ${missing.join(', ')}`,
  )
  process.exit(1)
}

const { status } = spawnSync('npm', ['run', '--silent', 'build'], { stdio: 'inherit' })
if (status !== 0) process.exit(1)
removePrivateTypes('.')

// The package ships its native code in prebuilds/. Keep the output of `npm run prebuilds` if it
// matches these sources, because it is more portable. Anything else there may be stale.
const built = 'src/native/build/Release'
const prebuildFolder = `prebuilds/${process.platform}-${process.arch}`
if (!hasCurrentPrebuilds('.')) {
  rmSync('prebuilds', { recursive: true, force: true })
  mkdirSync(prebuildFolder, { recursive: true })
  for (const file of readdirSync(built)) {
    if (file === 'launch' || file.endsWith('.node'))
      copyFileSync(join(built, file), join(prebuildFolder, file))
  }
}
