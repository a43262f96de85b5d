/** Saves the README's files and types its commands, for each way to use preforkd. */

import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { strategyNames } from '../../../src/tools/herd/strategies.js'
import { root } from '../../docs-generator/pages.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { Reader } from './reader.js'

const readme = readFileSync(join(root, 'README.md'), 'utf8')
const options = { skip: skipIfMissing('curl', 'nc') }

function commandsUnder(heading: string): string[] {
  const section = readme.split(`# ${heading}\n`)[1]?.split('\n## ')[0] ?? ''
  return section.replaceAll(/^```.*?^```$/gms, '').match(/(?<=^ {4}).+/gm) ?? []
}

async function createReader(t: Test): Promise<Reader> {
  const reader = await Reader.create(t)
  reader.saveFilesOf(readme)
  return reader
}

t.test('README: the app serves, reloads and stops', options, async (t) => {
  const reader = await createReader(t)
  const [start = '', request = '', ...controlCommands] = commandsUnder('Run an unmodified app')
  const server = reader.start(start)
  await server.ready()
  t.match(await reader.type(request), /^hello from pid \d+\n$/)
  t.equal(controlCommands.length, 2)
  for (const command of controlCommands) await reader.type(command)
  t.equal(await server.end(t), 0)
  t.equal(server.lines(/^reloaded/).length, 1)
})

t.test('README: the handler serves, from the command and from the library', options, async (t) => {
  const reader = await createReader(t)
  const [startCommand = ''] = commandsUnder('Run it as a command')
  const [startProgram = '', connect = ''] = commandsUnder('Embed it as a library')
  for (const start of [startCommand, startProgram]) {
    const server = reader.start(start)
    await server.ready()
    const [, kid] = /^hello from kid (\d)\n$/.exec(await reader.type(connect)) ?? []
    t.ok(kid, 'a kid answers')
    server.signal('SIGINT')
    t.equal(await server.end(t), 0)
    t.equal(server.stdout, start === startProgram ? `kid ${kid} is ordered to accept\n` : '')
  }
})

t.test('README: the lab prints its tables and writes its report', options, async (t) => {
  const reader = await createReader(t)
  const [command = ''] = commandsUnder('Load-test the thundering herd')
  t.match(await reader.type(command), /^ +preforkd +\d/m)
  t.ok(existsSync(join(reader.home, 'lab/report.html')))
  t.ok(existsSync(join(reader.home, 'lab/plots/switches-server.svg')), 'the plot in the README')
  t.match(readme, `compares ${strategyNames.length} ways`)
})
