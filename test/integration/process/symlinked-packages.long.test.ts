/** Our stats of pipes and sockets must not keep `require` from resolving symlinks, as pnpm's. */

import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { CliRun, fixture } from '../../support/harness/run.js'

/** The package `linked` finds its dependency only through its real path. */
function createProject(t: Test, mainSource: string): string {
  const project = shortTempDirectory(t)
  const store = join(project, 'store/node_modules')
  for (const folder of [join(store, 'linked'), join(project, 'node_modules')])
    mkdirSync(folder, { recursive: true })
  writeFileSync(join(store, 'linked/index.js'), "module.exports = require('dependency')")
  writeFileSync(join(store, 'dependency.js'), "module.exports = 'loaded the dependency'")
  symlinkSync(join(store, 'linked'), join(project, 'node_modules/linked'))
  writeFileSync(join(project, 'main.cjs'), mainSource)
  return project
}

test('TLS: a CommonJS handler loads a symlinked package', {
  skip: skipIfMissing('openssl'),
}, async (t) => {
  const cwd = createProject(t, "console.log(require('linked')); module.exports = () => {}")
  const { cert, key } = makeCertificate(cwd)
  const tls = ['--listen', '127.0.0.1:0?tls', '--tls-cert', cert, '--tls-key', key]
  const run = new CliRun(t, [...tls, '--kids', '1', '--handler', 'main.cjs'], { cwd })
  await run.ready()
  await run.waitForOutput('loaded the dependency')
  await run.stop(t)
})

test('library: a program on a Unix socket loads a symlinked package after start()', async (t) => {
  const options = { handler: fixture('handlers/commonjs.cjs'), listen: './s.sock', kids: 1 }
  const source = `
    import(${JSON.stringify(import.meta.resolve('preforkd'))}).then(async ({ createPreforker }) => {
      const server = createPreforker(${JSON.stringify(options)})
      await server.start()
      console.log(require('linked'))
      await server.stop()
    })`
  const cwd = createProject(t, source)
  const run = new CliRun(t, [], { cwd, program: 'main.cjs' })
  t.equal(await run.end(t), 0, run.stderr)
  t.equal(run.stdout, 'loaded the dependency\n')
})
