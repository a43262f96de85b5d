/**
 * The `prepare` script, run in a clone and on an install from git. Builds everything, for this
 * platform only.
 */

import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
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

/** Returns whether the script succeeded. On Windows, npm is a batch file and needs a shell. */
function runScript(name) {
  return spawnSync(`npm run --silent ${name}`, { stdio: 'inherit', shell: true }).status === 0
}

/** Returns whether the native code was built. If not, the reason has been printed. */
function buildNativeCode() {
  const missing = Object.keys(tools).filter((tool) => !tools[tool].some(isInstalled))
  if (missing.length === 0) return runScript('build:addons')
  console.error(
    `preforkd must be built from source here, which requires a C compiler, make and python3; missing: ${missing.join(', ')}`,
  )
  return false
}

/**
 * The package ships its native code in prebuilds/. The output of `npm run prebuilds` is kept if it
 * matches these sources, because it is more portable. Anything else there may be stale.
 */
function updatePrebuilds(hasNativeCode) {
  if (hasCurrentPrebuilds('.')) return
  rmSync('prebuilds', { recursive: true, force: true })
  if (!hasNativeCode) return
  const built = 'src/native/build/Release'
  const prebuildFolder = `prebuilds/${process.platform}-${process.arch}`
  mkdirSync(prebuildFolder, { recursive: true })
  for (const file of readdirSync(built)) {
    if (file === 'launch' || file.endsWith('.node'))
      copyFileSync(join(built, file), join(prebuildFolder, file))
  }
}

function hasDevDependencies() {
  try {
    createRequire(import.meta.url).resolve('esbuild')
    return true
  } catch {
    return false
  }
}

// For `npm install --global` from git, npm installs no dependencies in its temporary clone.
// Installing them here would not help: npm then links the global package to that clone, and
// deletes the clone.
if (!hasDevDependencies()) {
  console.error(
    'preforkd cannot be built without its development dependencies, which npm omits in a global install from git: clone the repository, run npm ci && npm pack there, and then npm install --global ./preforkd-*.tgz',
  )
  process.exit(1)
}

// Elsewhere than on Linux, preforkd is usually just a dependency of a project that is deployed to
// Linux. That project must install, and needs only the modules and their types. Whoever runs
// preforkd without its native code gets the reason then.
const hasNativeCode = process.platform !== 'win32' && buildNativeCode()
if (!hasNativeCode && process.platform === 'linux') process.exit(1)
if (!runScript('build:js')) process.exit(1)
removePrivateTypes('.')
updatePrebuilds(hasNativeCode)
