/** The commands of the herd lab delete and overwrite only the files of their own reports. */

import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { runHerd } from '../../../../../src/tools/herd/command.js'
import { runHerdTest } from '../../../../../src/tools/herd/probe/command.js'
import { writeReport } from '../../../../../src/tools/herd/show/write-report.js'
import { sampleRun, sampleRunLine } from '../../../../support/fakes/herd-results.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'

/** How the files of 0.1.0 to 0.6.0 begin. */
const releasedPlot =
  '<svg xmlns="http://www.w3.org/2000/svg" class="plot" viewBox="0 0 440 334" width="880" height="668" role="img"><title>'
const releasedPage =
  '<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8"/><meta name="viewport" content="width=device-width, initial-scale=1"/><title>'

function createDirectory(t: Test, files: Readonly<Record<string, string>>): string {
  const directory = shortTempDirectory(t)
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), content)
  }
  return directory
}

function listFiles(directory: string): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()
}

t.test("writeReport: keeps the user's files, also renamed copies of its own", async (t) => {
  const files = {
    'plots/cost-2026.svg': 'mine',
    'plots/latency-before.svg': releasedPlot,
    'plots/latency-open-8-lab-old.svg': releasedPlot,
    'plots/timeline-accept-2.svg': releasedPlot,
    'report.html.new': 'mine',
  }
  const directory = createDirectory(t, files)
  writeReport(directory, sampleRun(1))
  writeReport(directory, [sampleRunLine])
  t.strictSame(listFiles(directory), [...Object.keys(files), 'plots', 'report.html'].sort())
  for (const [name, content] of Object.entries(files))
    t.equal(readFileSync(join(directory, name), 'utf8'), content, name)
})

t.test('writeReport: replaces the reports of earlier releases', async (t) => {
  for (const [title, plots] of [
    ['Thundering herd, 2026-12-20', ['switches-lab', 'queue-depth-stall-64-server']],
    [
      'Thundering herd test of port 80',
      ['timeline-connections', 'timeline-idle', 'shares-burst', 'latency-trickle'],
    ],
  ] as const) {
    const directory = createDirectory(t, {
      'report.html': releasedPage + title,
      ...Object.fromEntries(plots.map((name) => [`plots/${name}.svg`, releasedPlot])),
    })
    t.match(readFileSync(writeReport(directory, [sampleRunLine]), 'utf8'), '</html>')
    t.strictSame(listFiles(directory), ['plots', 'report.html'], title)
  }
})

t.test("herd: each command refuses at once if a user's file is in the way", async (t) => {
  const commands: ((out: string) => Promise<unknown>)[] = [
    async (out: string) => writeReport(out, [sampleRunLine]),
    ...(process.platform !== 'linux'
      ? []
      : [
          (out: string) =>
            runHerd({ out, strategies: 'accept', shapes: 'trickle', kids: '1', rounds: '1' }),
          (out: string) => runHerdTest({ out, address: join(out, 'none.sock') }),
        ]),
  ]
  for (const [name, content] of [
    ['report.html', 'mine'],
    ['report.html', ''],
    ['report.html', `${releasedPage}Thundering herds in our shop`],
    ['report.html/notes', 'mine'],
    ['plots/switches-lab.svg', '<svg xmlns="http://www.w3.org/2000/svg"/>'],
    ['plots/timeline-idle.svg', 'mine'],
    ['plots', 'mine'],
  ] as const) {
    const directory = createDirectory(t, { [name]: content })
    const before = listFiles(directory)
    for (const command of commands)
      await t.rejects(command(directory), /not written by preforkd herd/, name)
    t.strictSame(listFiles(directory), before)
    t.equal(readFileSync(join(directory, name), 'utf8'), content)
  }
})

t.test('writeReport: does not write through a symbolic link, or replace one', async (t) => {
  const directory = createDirectory(t, { 'plots/kept.svg': releasedPlot })
  symlinkSync('kept.svg', join(directory, 'plots/switches-lab.svg'))
  t.throws(() => writeReport(directory, [sampleRunLine]), /switches-lab\.svg was not written/)
})
