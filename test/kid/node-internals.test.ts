/** The table of Node.js internals is complete, and its probes notice a change. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { test } from 'tap'
import { nodeInternals } from '../../src/kid/lifecycle/node-internals.js'
import { shortTempDirectory } from '../harness/addresses.js'
import { startServer } from '../harness/run.js'

test('node internals: the table names every private member that the source uses', async (t) => {
  const source = fileURLToPath(new URL('../../src', import.meta.url))
  const listedNames = nodeInternals.map(({ name }) => name).join(' ')
  const usedInternals = readdirSync(source, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !file.endsWith('node-internals.ts'))
    .flatMap((file) => readFileSync(join(source, file), 'utf8').match(/(?<=\.)_[a-z]\w+/g) ?? [])
  t.ok(usedInternals.includes('_load'), 'the search finds private members')
  t.strictSame(
    usedInternals.filter((name) => !listedNames.includes(name)),
    [],
  )
})

test('node internals: on an untested release, a kid warns of exactly what has changed', async (t) => {
  const cwd = shortTempDirectory(t)
  const preload = `
    Object.defineProperty(process.versions, 'node', { value: process.versions.node.replace(/\\..*/, '.999.0') })
    delete process._debugEnd`
  writeFileSync(join(cwd, 'future.cjs'), preload)
  writeFileSync(join(cwd, 'handler.mjs'), "export default (socket) => socket.end('served')")
  const run = await startServer(t, ['-r', './future.cjs', '--handler', 'handler.mjs'], { cwd })
  t.equal(await run.exchange(), 'served')
  await run.stop(t)
  const warnings = run.lines(/^untested Node\.js/)
  t.equal(warnings.length, 1, warnings.join('\n'))
  t.match(warnings[0], /\.999\.0 has changed process\._debugEnd\(\), which preforkd needs for/)
})
