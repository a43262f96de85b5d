/**
 * `npm run suite -- conformance`: compares preforkd's HTTP behavior with plain Node.js. Exits with
 * 1 if there is an unexplained difference.
 */

import { createRequire } from 'node:module'
import { parseArgs } from 'node:util'
import { installManifest } from '../programs/folder.js'
import { compareApp } from './compare-app.js'
import { reportConversations } from './conversations/report.js'
import { corpusSkipReason, readCorpus } from './corpus.js'
import { generateProbes } from './generate.js'
import { formatDifference, formatExceptionCounts, formatSummaryTable } from './report.js'
import { type AppName, appNames, nodeFlags } from './servers.js'
import { runSuites } from './suites/run.js'

const usage = `npm run suite -- conformance [OPTIONS]
  --apps NAMES      only these, of ${appNames.join(',')}
  --seed N          the first of the generated probes (default: by the clock)
  --count N         how many of them (default 5000)
  --zone            loads zone.js into both servers, which replaces Promise and patches EventEmitter
  --suites DIR      runs the suites of node, express, koa, fastify and ws that are found there
  --by http|program only suites that are served so: by http(), or as programs that listen
  --conversations RE  only the conversations whose names match; '' for the usual sample
  --checkout DIR    holds the conversations with this built checkout
`

const { values } = parseArgs({
  options: {
    apps: { type: 'string' },
    seed: { type: 'string', default: String(Date.now() % 2 ** 31) },
    count: { type: 'string', default: '5000' },
    zone: { type: 'boolean', default: false },
    suites: { type: 'string' },
    by: { type: 'string' },
    conversations: { type: 'string' },
    checkout: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}

// Exit normally, so that the `exit` listeners kill all child processes.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

// Naming apps or conversations leaves out the other kind.
const appList = values.apps ?? (values.conversations === undefined ? appNames.join(',') : '')
const apps = appList.split(',').filter((name) => name !== '')
for (const name of apps) {
  if (!appNames.includes(name as AppName)) {
    process.stderr.write(`--apps has ${name}, which is none of ${appNames.join(', ')}\n`)
    process.exit(2)
  }
}
if (values.zone) {
  const manifest = JSON.stringify({ private: true, dependencies: { 'zone.js': '0.16.4' } })
  const folder = installManifest('preforkd-zone', manifest)
  nodeFlags.push('--require', createRequire(`${folder}/`).resolve('zone.js/node'))
}
const probes = generateProbes(Number(values.seed), Number(values.count))
let unexplainedCount = 0

async function reportApp(app: AppName): Promise<void> {
  const startedAt = performance.now()
  const { differences, defects, shortest } = await compareApp(app, probes)
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0)
  console.log(
    `${app}, plain against preforkd, ${seconds} s\n${formatSummaryTable(probes, differences)}`,
  )
  console.log(formatExceptionCounts(differences))
  for (const difference of defects) console.log(formatDifference(difference))
  if (shortest !== undefined) console.log(`the first, made shorter: ${formatDifference(shortest)}`)
  console.log(`not explained: ${defects.length}\n`)
  unexplainedCount += defects.length
}

if (apps.length > 0) {
  console.log(`${values.count} generated probes, --seed ${values.seed}`)
  if (corpusSkipReason) console.log(`skipped: ${corpusSkipReason}`)
  else probes.push(...readCorpus())
}
for (const app of apps) await reportApp(app as AppName)
if (values.conversations !== undefined || values.apps === undefined) {
  const pattern = values.conversations ? new RegExp(values.conversations) : undefined
  unexplainedCount += await reportConversations(pattern, Number(values.seed), values.checkout)
}
unexplainedCount += await runSuites(values.suites, values.by)
process.exitCode = unexplainedCount > 0 ? 1 : 0
