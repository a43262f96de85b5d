/** Reads the files in `samples`, which releases wrote, and checks that no part of them is lost. */

import { readdirSync, readFileSync } from 'node:fs'
import os from 'node:os'
import { join } from 'node:path'
import { test } from 'tap'
import { type Configuration, readConfiguration } from '../../../src/cli/configuration.js'
import { parseFlags } from '../../../src/cli/flags.js'
import type { ServerFlags } from '../../../src/cli/server-flags.js'
import { readCommandRecord } from '../../../src/cli/state/command-record.js'
import {
  createMemberStateName,
  createServerStateName,
  createSupervisorStateName,
  readServerRecords,
} from '../../../src/cli/state/server-record.js'
import { createStateFileName } from '../../../src/cli/state/state-directory.js'
import { readResults } from '../../../src/tools/herd/show/read-results.js'
import { renderReport } from '../../../src/tools/herd/show/report.js'
import { readRecordedLoad } from '../../../src/tools/simulate/sizing/load.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { samplePath } from './releases.js'

const env = { XDG_STATE_HOME: samplePath('state') }
const sampleHost = { hostname: () => 'web1' }

function readLines(name: string): string[] {
  return readFileSync(samplePath(name), 'utf8').trimEnd().split('\n')
}

function listStateFiles(folder: string): string[] {
  return readdirSync(samplePath(`state/preforkd/${folder}`)).sort()
}

function parseStateFiles(folder: string) {
  const directory = samplePath(`state/preforkd/${folder}`)
  return listStateFiles(folder).map((name) =>
    JSON.parse(readFileSync(join(directory, name), 'utf8')),
  )
}

test('stored data: the records of servers and attempts are read with every field', async (t) => {
  replaceProperties(t, os, sampleHost)
  const records = readServerRecords(env)
  t.strictSame(records.map(({ name }) => name).sort(), ['', 'blog', 'broken', 'feed', 'shop'])
  for (const stored of ['servers', 'attempts'].flatMap(parseStateFiles)) {
    const record = records.find(({ name }) => name === stored.name)
    t.strictSame(record, { command: undefined, systemd: undefined, ...stored })
  }
})

test('stored data: the records of commands are read with every field', async (t) => {
  replaceProperties(t, os, sampleHost)
  t.strictSame(
    ['/srv/blog', '/srv/shop'].map((cwd) => readCommandRecord(env, cwd)),
    parseStateFiles('commands').map(({ version, host, ...command }) => command),
  )
})

test('stored data: the same commands still find their records and logs by name', async (t) => {
  replaceProperties(t, os, sampleHost)
  const list = '/srv/blog/preforkd.config.mjs'
  const shop = { options: { name: 'shop', serves: { path: '/srv/shop/server.js' } } }
  const names = [
    createMemberStateName('blog', list),
    createMemberStateName('feed', list),
    createServerStateName(shop as Configuration),
    createSupervisorStateName(list),
  ]
  t.strictSame(
    listStateFiles('servers'),
    names.map((name) => `${name}.json`),
  )
  for (const name of names) t.ok(listStateFiles('logs').includes(`${name}.log`), name)
  t.ok(listStateFiles('commands').includes(`${createStateFileName('shop', ['/srv/shop'])}.json`))
})

test('stored data: every setting of a migrated configuration file applies', async (t) => {
  const file = 'preforkd.config.mjs'
  const cwd = t.testdir({ [file]: readFileSync(samplePath(`blog/${file}`)), 'server.js': '' })
  const readOptions = async (name: string) =>
    (await readConfiguration(parseFlags(['--only', name]) as ServerFlags, {}, cwd)).options
  const common = { serves: { path: join(cwd, 'server.js') }, retryStart: 'on', killChildren: 'on' }
  t.hasStrict(await readOptions('blog'), {
    ...common,
    startKids: 2,
    maxKids: 2,
    maxRss: 300 * 2 ** 20,
    stopTimeout: 5_000,
    env: { NODE_ENV: 'production', PORT: '8001' },
  })
  t.hasStrict(await readOptions('feed'), {
    ...common,
    serves: { ...common.serves, args: ['--feed'] },
    isSingle: true,
    env: { PORT: '8002' },
  })
})

test('stored data: the records of 0.12.0 are read with every field, including TZ', async (t) => {
  replaceProperties(t, os, sampleHost)
  const env = { XDG_STATE_HOME: samplePath('0.12.0/state') }
  const stored = JSON.parse(
    readFileSync(samplePath('0.12.0/state/preforkd/servers/shop-796073ab.json'), 'utf8'),
  )
  t.equal(stored.command.variables.TZ, 'Asia/Tokyo')
  t.strictSame(readServerRecords(env), [{ systemd: undefined, ...stored }])
  t.strictSame(readCommandRecord(env, '/srv/shop'), stored.command)
})

test('stored data: a configuration file that 0.12.0 has migrated keeps its stopSignal', async (t) => {
  const file = 'preforkd.config.mjs'
  const text = readFileSync(samplePath(`0.12.0/blog/${file}`))
  const cwd = t.testdir({ [file]: text, 'server.js': '' })
  const { options } = await readConfiguration(parseFlags([]) as ServerFlags, {}, cwd)
  t.hasStrict(options, {
    name: 'blog',
    serves: { path: join(cwd, 'server.js') },
    maxKids: 2,
    retryStart: 'on',
    stopSignal: 'SIGINT',
    killChildren: 'on',
    env: { PORT: '8001' },
  })
})

test("stored data: the lab's results are read with every field, and give a report", async (t) => {
  const results = readResults(samplePath('shop/results.jsonl'))
  t.strictSame(
    results,
    readLines('shop/results.jsonl').map((line) => JSON.parse(line)),
  )
  t.match(renderReport(results), '<svg')
})

test('stored data: a recorded load is read with every request', async (t) => {
  const load = readRecordedLoad(samplePath('shop/shop.load'))
  const arrivals = [...{ [Symbol.iterator]: () => load.arrivals() }]
  const [_header, ...requests] = readLines('shop/shop.load')
  t.strictSame(
    arrivals.map(({ offsetMs, handlerPhases }) => [
      offsetMs,
      ...handlerPhases.map(({ durationMs }) => durationMs),
    ]),
    requests.map((line) => line.split(' ').map(Number)),
  )
})
