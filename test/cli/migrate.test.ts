/** `preforkd migrate`: the configuration that it generates from a pm2 file runs unchanged. */

import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody } from '../clients/http.js'
import { shortTempDirectory } from '../harness/addresses.js'
import { assertCliFails, CliRun, fixture, runForStdout } from '../harness/run.js'

test("migrate: pm2's apps run with the generated configuration", async (t) => {
  const cwd = shortTempDirectory(t)
  cpSync(fixture('pm2'), cwd, { recursive: true })
  const generatedConfig = await runForStdout(
    t,
    ['migrate', 'ecosystem.config.cjs', '--env', 'production'],
    { cwd },
  )
  writeFileSync(join(cwd, 'preforkd.config.mjs'), generatedConfig)

  const run = new CliRun(t, [], { cwd })
  await run.logged(/^up: front, back$/)
  const frontReadyLine = run.log.find(
    ({ name, msg }) => name === 'front' && msg.startsWith('ready: '),
  )
  t.match(frontReadyLine, { kids: 2 })
  const [address = ''] = (frontReadyLine?.addresses ?? []) as string[]
  t.equal(await fetchBody(address), 'good day')
  await run.stop(t)
  await assertCliFails(t, ['migrate'], 2, 'migrate requires a file, such as ecosystem.config.js')
})
