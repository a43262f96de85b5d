/** Runs the servers whose clients stay connected, each as an app and as a handler. */

import { cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { skipIfMissing } from '../../../support/harness/peers.js'
import { fixture } from '../../../support/harness/test-process.js'
import { installManifest } from '../folder.js'
import { longLivedServers } from './clients.js'
import { LongLivedScenario } from './scenario.js'

const runs = longLivedServers.flatMap((server) =>
  (['app', 'handler'] as const).map((mode) => ({ server, mode, name: `${server.name}-${mode}` })),
)

/** The names for --only. */
export const longLivedNames = runs.map(({ name }) => name)

/** Prints a table of the selected runs. Returns whether all of them passed. */
export async function runLongLivedServers(selectedNames = longLivedNames): Promise<boolean> {
  const selectedRuns = runs.filter(({ name }) => selectedNames.includes(name))
  if (selectedRuns.length === 0) return true
  const manifest = readFileSync(new URL('./packages.json', import.meta.url), 'utf8')
  const folder = installManifest('preforkd-long-lived', manifest)
  cpSync(new URL('./servers', import.meta.url), folder, { recursive: true })
  cpSync(fixture('listening/localhost.pem'), join(folder, 'localhost.pem'))
  const rows = [
    '| server | clients | records saved | kids: grown, shrunk | s: reload, stop |',
    '| --- | --- | --- | --- | --- |',
  ]
  let hasPassed = true
  for (const { server, mode, name } of selectedRuns) {
    const skipReason = skipIfMissing(server.clientProgram)
    if (skipReason) {
      console.log(`skipped ${name}: ${skipReason}`)
      continue
    }
    const scenario = new LongLivedScenario(server, mode, folder)
    await scenario.run()
    const { problems, figures } = scenario
    const { sent, saved, grownKids, shrunkKids, reloadMs, stopMs } = figures
    console.log(
      `${problems.length === 0 ? 'ok     ' : 'FAILED '} ${name}: ${saved} of ${sent} saved`,
    )
    for (const problem of problems) console.log(`        ${problem}`)
    const seconds = [reloadMs, stopMs].map((ms) => (ms / 1_000).toFixed(1)).join(', ')
    rows.push(
      `| ${name} | ${server.clientCount} ${server.clientProgram} | ${saved} of ${sent} | ${grownKids}, ${shrunkKids} | ${seconds} |`,
    )
    hasPassed &&= problems.length === 0
  }
  console.log(`\n${rows.join('\n')}\n`)
  return hasPassed
}
