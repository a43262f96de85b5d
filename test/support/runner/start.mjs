/**
 * Runs the compiled test in its argument as if Node.js had been started with it directly, so that
 * child processes inherit nothing from tap.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

for (const name of Object.keys(process.env)) {
  if (name.startsWith('_TAPJS_')) delete process.env[name]
}
// A non-root server puts its control socket under XDG_RUNTIME_DIR. That variable may be unset, and
// the real directory holds the user's own servers.
if (process.geteuid?.() !== 0) {
  const runtimeDirectory = mkdtempSync(join(tmpdir(), 'preforkd-'))
  process.env.XDG_RUNTIME_DIR = runtimeDirectory
  process.on('exit', () => rmSync(runtimeDirectory, { recursive: true, force: true }))
}
// Stay out of /var/tmp too, where all servers of a user would find each other.
process.env.PREFORKD_TMPDIR =
  process.geteuid?.() === 0 ? '/nonexistent' : process.env.XDG_RUNTIME_DIR
// Do not use the flag, because kids inherit the flags of their parent, which is this process.
process.setSourceMapsEnabled(true)
process.argv.splice(1, 1)
await import(pathToFileURL(process.argv[1]).href)
