/** A user who has the files in `samples`, which earlier releases wrote, goes on with this one. */

import { execFileSync } from 'node:child_process'
import { chmodSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { freePorts } from '../../support/harness/run.js'
import { Account, pidIn } from '../cli/account.js'
import { cliPathOf, currentCheckout, samplePath } from './releases.js'

const appSource = `require('node:http')
  .createServer((_, response) => response.end(process.env.NODE_ENV))
  .listen(process.env.PORT, '127.0.0.1')`

const browserHeaders = { Referer: 'http://shop.example/', 'User-Agent': 'Mozilla/5.0' }

/** Copies the samples into a new home, with this machine's name and paths, and with free ports. */
async function restoreSamples(t: Test, folder = '.') {
  const account = new Account(t, { 'server.js': appSource, '../blog/server.js': appSource })
  const firstPort = await freePorts(3)
  const adapt = (text: string) =>
    text
      .replaceAll('"web1"', JSON.stringify(hostname()))
      .replace(/(?<=PORT\W+)800(\d)/g, (_, offset) => `${firstPort + Number(offset)}`)
      .replace(/\/srv(\/home)?/g, account.home)
  for (const name of readdirSync(samplePath(folder), { recursive: true, encoding: 'utf8' })) {
    const path = samplePath(join(folder, name))
    if (statSync(path).isDirectory()) continue
    const text = adapt(readFileSync(path, 'utf8'))
    account.write(`../${name.replace(/^state/, '.local/state')}`, text)
  }
  execFileSync('chown', ['-R', `${statSync(account.home).uid}`, account.home])
  const read = (name: string) => readFileSync(join(account.home, name), 'utf8')
  return { account, read, shopPort: firstPort, blogPort: firstPort + 1 }
}

/** The arguments in a command line of the sample, whose script must still exist. */
function argumentsOf(t: Test, commandLine = ''): string[] {
  const [, script = '', args = ''] = /\/node_modules\/preforkd\/(\S+) (.*)/.exec(commandLine) ?? []
  t.equal(join(currentCheckout, script), cliPathOf(currentCheckout))
  return args.split(' ')
}

function parseLines(text: string): Record<string, unknown>[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

/** Asserts that a new record has each field of a stored one, with the same type. */
function assertSameFields(t: Test, record = {}, stored = {}): void {
  const typesOf = (fields: object) =>
    Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, typeof value]))
  t.not(Object.keys(stored).length, 0)
  t.hasStrict(typesOf(record), typesOf(stored))
}

test('stored data: logs prints every line of a rotated log, and the log of a failed start', async (t) => {
  const { account, read } = await restoreSamples(t)
  const readLog = (name: string) => read(`.local/state/preforkd/logs/${name}`)
  t.equal(
    await account.output(['logs', 'shop', '--json']),
    readLog('shop-796073ab.log.1') + readLog('shop-796073ab.log'),
  )
  t.match(await account.output(['logs', 'broken']), /error no kid can start: .*no database/)
})

test('stored data: start NAME repeats the command, takes the pid file and extends the access log', async (t) => {
  const { account, read, shopPort } = await restoreSamples(t)
  const storedAccessLog = read('shop/access.log')
  const storedLog = parseLines(read('.local/state/preforkd/logs/shop-796073ab.log.1'))
  const pid = pidIn(await account.output(['start', 'shop']))
  t.equal(read('shop/shop.pid'), `${pid}\n`)
  t.equal(await fetchBody(shopPort, { path: '/', headers: browserHeaders }), 'production')
  const [, reload] = /^ExecReload=(.*)/m.exec(read('shop/preforkd-shop.service')) ?? []
  await account.output(argumentsOf(t, reload?.replace('$MAINPID', `${pid}`)))
  await account.output(['stop', 'shop'])
  await account.waitUntilEmpty()

  const shapeOf = (text = '') => text.replace(/\/[A-Z][a-z]{2}\//, '/').replace(/[+-]?\d+/g, '0')
  const accessLog = read('shop/access.log')
  t.ok(accessLog.startsWith(storedAccessLog))
  t.equal(
    shapeOf(accessLog.slice(storedAccessLog.length).trim()),
    shapeOf(accessLog.split('\n')[0]),
  )
  const isReady = ({ event }: Record<string, unknown>) => event === 'server.ready'
  const ready = parseLines(await account.output(['logs', 'shop', '--json']))
    .filter(isReady)
    .at(-1)
  t.hasStrict(ready, { pid, kids: 2 })
  assertSameFields(t, ready, storedLog.find(isReady))
})

for (const [release, folder, zone] of [
  ['0.11.0', '.', 'Europe/Oslo'],
  ['0.12.0', '0.12.0', 'Asia/Tokyo'],
]) {
  test(`stored data: start NAME with a record of ${release} takes TZ from it, or else from the shell`, async (t) => {
    const { account, read, shopPort } = await restoreSamples(t, folder)
    const storedLog = read('.local/state/preforkd/logs/shop-796073ab.log')
    t.match(await account.output(['logs', 'shop', '--json']), storedLog)
    account.write('server.js', appSource.replace('NODE_ENV', 'TZ'))
    await account.output(['start', 'shop'], { env: { TZ: 'Europe/Oslo' } })
    t.equal(await fetchBody(shopPort, '/'), zone)
    await account.output(['stop', 'shop'])
    await account.waitUntilEmpty()
  })
}

test('stored data: a list starts again, obeys its crontab line and extends its JSON access log', async (t) => {
  const { account, read, blogPort } = await restoreSamples(t)
  const storedCount = parseLines(read('blog/access.json.log')).length
  await account.output(['start', 'blog'])
  t.equal(await fetchBody(blogPort, { path: '/', headers: browserHeaders }), 'production')
  const [, crontabLine] = /your crontab: (.*)/.exec(read('blog/preforkd.config.mjs')) ?? []
  t.match(await account.output(argumentsOf(t, crontabLine)), /^reloaded \(server blog/)
  await account.output(['kill'])
  await account.waitUntilEmpty()
  const records = parseLines(read('blog/access.json.log'))
  t.equal(records.length, storedCount + 1)
  assertSameFields(t, records.at(-1), records[0])
})

test('stored data: the command of a unit is valid, and startup --install may replace the unit', async (t) => {
  const { account, read } = await restoreSamples(t)
  const storedUnit = read('shop/preforkd-shop.service')
  const findArguments = (unit: string) => /^ExecStart=\S+ \S+ (.*)/m.exec(unit)?.[1]
  await account.output(['--check', ...argumentsOf(t, /^ExecStart=(.*)/m.exec(storedUnit)?.[1])])

  const unitPath = '.config/systemd/user/preforkd-shop.service'
  account.write(`../${unitPath}`, `${storedUnit}# replace me\n`)
  chmodSync(join(account.home, unitPath), 0o666)
  account.write('systemctl', '#!/bin/sh\n')
  chmodSync(account.path('systemctl'), 0o755)
  const env = { PATH: `${account.project}:${process.env.PATH}`, XDG_CONFIG_HOME: '' }
  await account.output(['startup', '--install'], { env })
  const unit = read(unitPath)
  t.notMatch(unit, 'replace me')
  t.equal(findArguments(unit), findArguments(storedUnit))
  for (const [line] of storedUnit.matchAll(/^Environment=(?!PATH).*/gm)) t.match(unit, line)
})

test('stored data: a record of a later version is reported, and a new start keeps it', async (t) => {
  const { account, read } = await restoreSamples(t)
  const args = ['--daemon', '--kids', '1', '--listen', '127.0.0.1:0', '--name', 'new', 'server.js']
  await account.output(args)
  await account.output(['kill'])
  const folder = '.local/state/preforkd/servers'
  const name = readdirSync(join(account.home, folder)).find((each) => each.startsWith('new-'))
  const path = `${folder}/${name}`
  const laterRecord = read(path).replace('"version":1', '"version":2')
  account.write(`../${path}`, laterRecord)
  for (const command of ['logs', 'start']) {
    const { stderr } = await account.run([command, 'new'])
    t.match(stderr, `${path} has a version that this release cannot read, and is ignored`, command)
  }
  t.match(await account.run(args), { exit: 0, stderr: `${path}.bak\n` })
  await account.output(['kill'])
  await account.waitUntilEmpty()
  t.equal(read(`${path}.bak`), laterRecord)
})
