/** `preforkd migrate`: the configuration that it generates from a pm2 file runs unchanged. */

import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { bodyOf } from '../clients/http.js'
import { shortDirectory } from '../harness/places.js'
import { fixture, printed, Run, refused } from '../harness/run.js'

test("migrate: pm2's apps run with the generated configuration", async (t) => {
  const cwd = shortDirectory(t)
  cpSync(fixture('pm2'), cwd, { recursive: true })
  const made = await printed(t, ['migrate', 'ecosystem.config.cjs', '--env', 'production'], { cwd })
  writeFileSync(join(cwd, 'preforkd.config.mjs'), made)

  const run = new Run(t, [], { cwd })
  await run.logged(/^up: front, back$/)
  const front = run.log.find(({ name, msg }) => name === 'front' && msg.startsWith('ready: '))
  t.match(front, { kids: 2 })
  const [address = ''] = (front?.addresses ?? []) as string[]
  t.equal(await bodyOf(address), 'good day')
  await run.stop(t)
  await refused(t, ['migrate'], 2, 'migrate requires a file, such as ecosystem.config.js')
})
