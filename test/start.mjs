/** Runs a compiled test, given as argument, as if Node.js had been started with it alone: what it starts inherits nothing of tap. */

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

for (const name of Object.keys(process.env)) {
  if (name.startsWith('_TAPJS_')) delete process.env[name]
}
// An ordinary user's servers have their control sockets below XDG_RUNTIME_DIR. It may be unset, and
// the real one has the user's own servers.
if (process.geteuid?.() !== 0) {
  const runtimeDirectory = mkdtempSync(join(tmpdir(), 'preforkd-'))
  process.env.XDG_RUNTIME_DIR = runtimeDirectory
  process.on('exit', () => rmSync(runtimeDirectory, { recursive: true, force: true }))
}
// Not by a flag: kids get the flags of their parent, which here is the test.
process.setSourceMapsEnabled(true)
process.argv.splice(1, 1)
await import(pathToFileURL(process.argv[1]).href)
