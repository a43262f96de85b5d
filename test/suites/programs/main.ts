/**
 * `npm run suite -- programs`: runs simulated users against small pools for ten minutes. Then
 * runs the servers of ./long-lived. Finally starts real programs that call listen(), and serves,
 * reloads under load and stops each one.
 */

import { parseArgs } from 'node:util'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { runAndReport } from '../../integration/simulated-users/report.js'
import { runSeed } from '../faults/run-row.js'
import { installedVersion, prepareFolder } from './folder.js'
import { libraries, testLibraries } from './libraries/run.js'
import { longLivedNames, runLongLivedServers } from './long-lived/report.js'
import { type Program, programs } from './programs.js'
import { testProgram } from './run-program.js'

/** The name that selects the simulated users in --only. */
const usersRunName = 'users'

const usage = `npm run suite -- programs [OPTIONS]
  --only NAME,NAME   these programs alone
  --list             the names
  --reloads N        of each program, under load (default 2; 10 and an upgrade if it forks)
  --seconds N        for how long mixed users visit small pools (default 600)
The packages are installed in a folder of their own, outside the project.
Database drivers need mongod, mysqld, postgres, initdb and redis-server on the PATH.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    list: { type: 'boolean', default: false },
    reloads: { type: 'string' },
    seconds: { type: 'string', default: '600' },
    help: { type: 'boolean', default: false },
  },
})
const names = [
  ...[...programs, ...libraries].map(({ name }) => name),
  ...longLivedNames,
  usersRunName,
]
if (values.help || values.list) {
  process.stdout.write(values.help ? usage : `${names.join('\n')}\n`)
  process.exit(0)
}
const selectedNames = values.only?.split(',')
const unknownName = selectedNames?.find((name) => !names.includes(name))
if (unknownName !== undefined) {
  process.stderr.write(`programs: there is no program ${unknownName}\n${usage}`)
  process.exit(2)
}

const reloads = values.reloads === undefined ? undefined : Number(values.reloads)
if (reloads !== undefined && !(Number.isInteger(reloads) && reloads >= 0)) {
  process.stderr.write(`programs: --reloads must be a whole number, not ${values.reloads}\n`)
  process.exit(2)
}

const seconds = Number(values.seconds)
if (!(Number.isInteger(seconds) && seconds > 0)) {
  process.stderr.write(`programs: --seconds must be a whole number, not ${values.seconds}\n`)
  process.exit(2)
}

if (selectedNames?.includes(usersRunName) !== false && !(await runAndReport(seconds, runSeed())))
  process.exitCode = 1
if (!(await runLongLivedServers(selectedNames))) process.exitCode = 1
const isSelected = ({ name }: { name: string }) => selectedNames?.includes(name) !== false
if (!(await testLibraries(libraries.filter(isSelected)))) process.exitCode = 1
if (!programs.some(isSelected)) process.exit()

const folder = prepareFolder()
const tableRows: string[] = []

/** Lists a program's packages with their versions; undefined if one is missing. */
function describeVersions({ packages }: Program): string | undefined {
  const versions = packages.map((name) => [name, installedVersion(folder, name)])
  if (versions.some(([, version]) => version === undefined)) return undefined
  return versions.map((each) => each.join(' ')).join(', ')
}

for (const program of programs.filter(isSelected)) {
  const { name, warning } = program
  const versions = describeVersions(program)
  if (versions === undefined) {
    console.log(`skipped ${name}: its packages could not be installed`)
    tableRows.push(`| ${name} | | skipped | |`)
    continue
  }
  const { sent, latenciesMs, problems } = await testProgram(
    program,
    folder,
    reloads ?? (program.forks ? 10 : 2),
  )
  const servedCount = latenciesMs.length
  const result = warning === undefined ? `${servedCount} of ${sent} served` : 'named in a sentence'
  const latencySummary = [0.5, 0.99, 1]
    .map((part) => Math.round(percentile(latenciesMs, part)))
    .join(' / ')
  console.log(`${problems.length === 0 ? 'ok     ' : 'FAILED '} ${name}: ${result}`)
  for (const problem of new Set(problems)) console.log(`        ${problem}`)
  tableRows.push(
    `| ${name} | ${versions} | ${problems.length === 0 ? result : 'FAILED'} | ${latencySummary} |`,
  )
  if (problems.length > 0) process.exitCode = 1
}
console.log(
  `\nNode.js ${process.version}\n\n| program | packages | result | ms: median, p99, most |\n| --- | --- | --- | --- |`,
)
console.log(tableRows.join('\n'))
