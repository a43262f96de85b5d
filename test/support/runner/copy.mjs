/**
 * Makes a temporary copy of the project, in which `npm run suite -- sanitize` and
 * `npm run suite -- posix` build the native code differently and test it.
 */

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const projectRoot = fileURLToPath(new URL('../../..', import.meta.url))

export function run(command, args, options = {}) {
  execFileSync(command, args, { stdio: 'inherit', ...options })
}

/**
 * Copies all tracked files into a temporary folder, calls `work` with the paths of the folder and
 * the copy, and removes both. If a command fails, this process exits with 1.
 */
export function withProjectCopy(name, work) {
  const folder = mkdtempSync(join(tmpdir(), `preforkd-${name}-`))
  try {
    const copy = join(folder, 'preforkd')
    const tracked = execFileSync('git', ['ls-files', '-z'], { cwd: projectRoot, encoding: 'utf8' })
    for (const file of tracked.split('\0').filter(Boolean)) {
      cpSync(join(projectRoot, file), join(copy, file))
    }
    symlinkSync(join(projectRoot, 'node_modules'), join(copy, 'node_modules'))
    work(folder, copy)
  } catch (error) {
    const isMissingProgram = error.code === 'ENOENT' && error.syscall.startsWith('spawn')
    // A command that has run has already printed the details.
    console.error(isMissingProgram ? `${error.path} is not on the PATH` : error.message)
    process.exitCode = 1
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
