/**
 * `npm run bench`: measures the tables of docs/dev/benchmarks.md, and writes them there and into
 * the pages that quote them. `measure` has a benchmark for each section, which yields plain data
 * (results.ts), and `render` turns that data into Markdown and SVG.
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { drawHerdPlot } from '../docs-generator/herd-plot.js'
import { readText, root } from '../docs-generator/pages.js'
import { distantLinkSkipReason } from '../support/harness/distant-link.js'
import { Bench } from './bench.js'
import { startApp } from './candidates.js'
import { inspectEnvironment, measureNoiseDuring } from './environment.js'
import { measurePool } from './measure/autoscaling.js'
import { measureClassic, measureClients } from './measure/classic.js'
import { measureDeploys } from './measure/deploys.js'
import { measureDistant } from './measure/distant.js'
import { measureFeatures } from './measure/features.js'
import { measureHarm } from './measure/harm.js'
import { measureLatency } from './measure/latency.js'
import { measureLightLoad } from './measure/light-load.js'
import { measureLogLines } from './measure/log-lines.js'
import { measureMemory } from './measure/memory.js'
import { measureOrdinary } from './measure/ordinary.js'
import { measureOverload } from './measure/overload.js'
import { measurePerClient } from './measure/per-client.js'
import { measureHerd, measureParent } from './measure/pool-sizes.js'
import { measureRestarts } from './measure/restarts.js'
import { measureStart } from './measure/start.js'
import { measureFirstSeconds, measureThroughput } from './measure/throughput.js'
import { repeatOnceIfNoisy } from './noise.js'
import { installPackages } from './packages.js'
import { fullPlan, type Plan, quickPlan } from './plan.js'
import { renderBlocks, renderDatedBlocks, renderPlots, replaceBlocks } from './render/page.js'
import { renderQuotes } from './render/quotes.js'
import {
  type Results,
  type SectionName,
  type Server,
  sectionNames,
  serverNames,
} from './results.js'
import { workloadNames } from './workloads.js'

const allServers = Object.keys(serverNames) as Server[]
const resultsFile = '.results/bench.json'
const tablesPage = 'docs/dev/benchmarks.md'
const pages = [
  tablesPage,
  'docs/reference/performance.md',
  'README.md',
  'docs/reference/other-programs.md',
  'docs/reference/client-limits.md',
] as const

const usage = `npm run bench                measures all sections,
                             and rewrites ${tablesPage} and the pages that quote it
npm run bench -- --render    rewrites them from ${resultsFile}, without measuring
npm run bench -- --quote     only copies the figures of its tables into the pages that quote it
npm run bench -- SECTION     prints one of: ${sectionNames.join(', ')}

  --quick         uses the shortest rounds, to check that the benchmarks work
  --no-repeat     shows a noisy section as unresolved, without measuring it again
  --before DIR    also measures the built preforkd in DIR, which is only printed
  --servers LIST  measures only some of: ${allServers.join(',')}
  --sizes LIST    measures the herd with these numbers of workers
  --workloads LIST
                  limits the harm matrix to some of: ${workloadNames.join(',')}
  --write         with SECTION, also rewrites that section's tables and plot, and its
                  figures on other pages
  --render        with SECTION, uses the figures of its last run instead of measuring

Needs Linux, nginx, wrk, Redis and an idle machine. Watt needs Node.js 22 or later.
tcpserver and Net::Server are skipped if they are not installed, and the
section distant is skipped without root.
`

const benchmarks: Readonly<Record<SectionName, (bench: Bench) => Promise<void>>> = {
  overload: measureOverload,
  harm: measureHarm,
  latency: measureLatency,
  deploys: measureDeploys,
  restarts: measureRestarts,
  ordinary: measureOrdinary,
  'log-lines': measureLogLines,
  throughput: measureThroughput,
  pool: measurePool,
  fresh: measureFirstSeconds,
  classic: measureClassic,
  clients: measureClients,
  distant: measureDistant,
  'per-client': measurePerClient,
  features: measureFeatures,
  memory: measureMemory,
  start: measureStart,
  herd: measureHerd,
  parent: measureParent,
  'light-load': measureLightLoad,
}

/** Saves the results after each section, so that an interrupted run keeps what it has. */
async function measure(
  sections: readonly SectionName[],
  plan: Plan,
  servers: readonly Server[],
  file: string,
  otherCli: string | undefined,
): Promise<Results> {
  const packagesFolder = installPackages()
  const results: Results = { environment: inspectEnvironment(packagesFolder), plan, sections: {} }
  const measureSection = async (section: SectionName) => {
    const startedAt = performance.now()
    const elapsedSeconds = () => Math.round((performance.now() - startedAt) / 1_000)
    const bench = new Bench({
      plan,
      servers: servers.filter((server) => server !== 'before' || otherCli !== undefined),
      startApp: (server, spec) =>
        startApp(server, spec, packagesFolder, server === 'before' ? otherCli : undefined),
      log: (line) => console.error(`[${section}, ${elapsedSeconds()} s] ${line}`),
    })
    const noise = await measureNoiseDuring(() =>
      benchmarks[section](bench).catch((error) => bench.recordFailure(error)),
    )
    bench.log(`control: ${JSON.stringify(noise)}`)
    return { samples: bench.samples, failures: bench.failures, seconds: elapsedSeconds(), noise }
  }
  for (const section of sections) {
    const skipReason = section === 'distant' && distantLinkSkipReason()
    if (skipReason) {
      console.error(`[${section}] skipped: ${skipReason}`)
      continue
    }
    const measureOnce = () => measureSection(section)
    results.sections[section] = await (plan.repeatsIfNoisy
      ? repeatOnceIfNoisy(measureOnce)
      : measureOnce())
    writeFile(file, `${JSON.stringify(results, null, 1)}\n`)
  }
  return results
}

function readResults(file: string): Results {
  const path = join(root, file)
  if (!existsSync(path)) throw new Error(`there is no ${file}, so run the benchmarks first`)
  return JSON.parse(readFileSync(path, 'utf8'))
}

/** Replaces the blocks in `names`, and then all quotes. Other sections keep their figures. */
function writePages(blocks: Readonly<Record<string, string>>, names: readonly string[]): void {
  const quotes = renderQuotes(replaceBlocks(readText(tablesPage), blocks, names))
  for (const page of pages) {
    const text = replaceBlocks(readText(page), blocks, names)
    writeFile(page, replaceBlocks(text, quotes, Object.keys(quotes)))
  }
  writeFile('docs/herd.svg', drawHerdPlot(readText(tablesPage)))
  console.log(`wrote ${pages.join(', ')}`)
}

/** The manual describes only this build. */
function withoutOtherBuild(results: Results): Results {
  const isKept = ({ server }: { server?: Server }) => server !== 'before'
  const sections = Object.entries(results.sections).map(
    ([name, { samples, failures, ...rest }]) => [
      name,
      { samples: samples.filter(isKept), failures: failures.filter(isKept), ...rest },
    ],
  )
  return { ...results, sections: Object.fromEntries(sections) }
}

function printSections(results: Results): void {
  const blocks = renderBlocks(results)
  for (const section of Object.keys(results.sections)) console.log(`\n${blocks[section]}`)
}

function writePlots(results: Results): void {
  for (const [section, svg] of Object.entries(renderPlots(results)))
    if (section in results.sections) writeFile(`docs/reference/${section}.svg`, svg)
}

function writeFile(file: string, text: string): void {
  mkdirSync(dirname(join(root, file)), { recursive: true })
  writeFileSync(join(root, file), text)
}

function reportFailures({ sections }: Results): void {
  for (const [section, { failures }] of Object.entries(sections)) {
    for (const { server = 'the benchmark', message } of failures) {
      console.error(`FAILED: ${section}, ${server}: ${message}`)
      process.exitCode = 1
    }
  }
}

function parseChoice<T extends string>(text: string, kind: string, choices: readonly T[]): T {
  const choice = choices.find((each) => each === text)
  if (choice !== undefined) return choice
  throw new Error(`the ${kind} must be one of ${choices.join(', ')}, not ${text}`)
}

async function run(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      render: { type: 'boolean', default: false },
      quote: { type: 'boolean', default: false },
      before: { type: 'string' },
      quick: { type: 'boolean', default: false },
      'no-repeat': { type: 'boolean', default: false },
      sizes: { type: 'string' },
      servers: { type: 'string', default: allServers.join() },
      workloads: { type: 'string', default: workloadNames.join() },
      write: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return void process.stdout.write(usage)
  if (values.quote) return writePages({}, [])
  const sections = positionals.map((name) => parseChoice(name, 'section', sectionNames))
  const servers = values.servers.split(',').map((name) => parseChoice(name, 'server', allServers))
  const workloads = values.workloads
    .split(',')
    .map((name) => parseChoice(name, 'workload', workloadNames))
  const basePlan = values.quick ? quickPlan : fullPlan
  const sizes = values.sizes?.split(',').map(Number) ?? basePlan.herd.sizes
  if (!sizes.every((size) => Number.isInteger(size) && size > 0))
    throw new Error(`the sizes must be positive integers, not ${values.sizes}`)
  const plan = {
    ...basePlan,
    repeatsIfNoisy: basePlan.repeatsIfNoisy && !values['no-repeat'],
    harm: { ...basePlan.harm, workloads },
    herd: { ...basePlan.herd, sizes },
  }
  const otherCli =
    values.before === undefined ? undefined : resolve(values.before, 'dist/cli/main.js')
  if (otherCli !== undefined && !existsSync(otherCli))
    throw new Error(`there is no built preforkd in ${values.before}`)

  if (sections.length === 0) {
    const results = values.render
      ? readResults(resultsFile)
      : await measure(sectionNames, plan, servers, resultsFile, otherCli)
    printSections(results)
    const ownResults = withoutOtherBuild(results)
    writePages(renderBlocks(ownResults), ['method', ...Object.keys(results.sections)])
    writePlots(ownResults)
    return reportFailures(results)
  }
  // A file of its own, so that the results of the last full run are kept.
  const file = `.results/bench-${sections.join('-')}.json`
  const results = values.render
    ? readResults(file)
    : await measure(sections, plan, servers, file, otherCli)
  printSections(results)
  if (values.write) {
    const ownResults = withoutOtherBuild(results)
    writePages(renderDatedBlocks(ownResults), Object.keys(results.sections))
    writePlots(ownResults)
  }
  reportFailures(results)
}

try {
  await run()
} catch (error) {
  console.error(`bench: ${(error as Error).message}`)
  process.exitCode = 1
}
