/**
 * What the command does differently under systemd. test/suites/outside/startup.ts uses a real one.
 */

import { spawnSync } from 'node:child_process'
import { chmodSync, closeSync, fstatSync, openSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { test } from 'tap'
import { cliPathOf, currentCheckout } from '../release/releases.js'
import { Account } from './account.js'

test('journal: warnings and errors get a priority prefix, and only in the journal', async (t) => {
  const account = new Account(t, {
    'app.cjs': `for (const level of [30, 40, 50, 60]) console.log('{"level":%d,"msg":"mine"}', level)
      process.exit(1)`,
  })
  const readPrefixes = (isJournal: boolean, ...flags: string[]) => {
    const path = join(account.home, 'journal')
    const fd = openSync(path, 'w')
    const { dev, ino } = fstatSync(fd, { bigint: true })
    const args = [...flags, '--control', 'off', '--kids', '1', 'app.cjs']
    spawnSync(process.execPath, [cliPathOf(currentCheckout), ...args], {
      cwd: account.project,
      env: { JOURNAL_STREAM: `${dev}:${isJournal ? ino : 0}` },
      stdio: ['ignore', fd, fd],
      timeout: 25_000,
    })
    closeSync(fd)
    const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
    const appLines = lines.filter((line) => line.includes('"stream":"stdout"')).slice(0, 4)
    return [...appLines, ...lines.slice(-1)].map((line) => line.split(/\{|preforkd: /)[0])
  }
  const prefixes = ['', '<4>', '<3>', '<2>', '<3>']
  t.strictSame(readPrefixes(true), prefixes)
  t.strictSame(readPrefixes(true, '--log-file', '-', '--log-severity', 'on'), prefixes)
  t.strictSame(readPrefixes(false), ['', '', '', '', ''])
})

const systemd = { unit: 'shop.service', isUserUnit: true }
const logFile = { kind: 'file', path: '/shop.log' }
const elsewhere = { cwd: '/', args: [], variables: {} }
const wrapped = { systemd: { ...systemd, isMainProcess: false }, log: logFile }
const main = { systemd: { ...systemd, isMainProcess: true }, log: logFile }
const unitOf = (command: string, directory = '/') =>
  `ExecStart={ argv[]=${command} ; }\nWorkingDirectory=${directory}`
const rows = [
  ['a CI runner', wrapped, unitOf('/bin/runner'), false],
  ["a CI runner in 0.5.0's record", { systemd, log: logFile }, unitOf('/bin/runner'), false],
  ['npm start in a unit', wrapped, unitOf('/bin/npm start', '$PWD'), true],
  ['npx in a unit', wrapped, unitOf('/bin/npx preforkd'), true],
  ["the project's script in a unit", wrapped, unitOf('$PWD/start.sh'), true],
  ['a script that ends with exec', main, unitOf('/bin/shop'), true],
  ['a unit with a log file', { systemd, log: logFile }, 'loaded', true],
  ["an older release's record", { log: { kind: 'journal', ...systemd } }, 'loaded', true],
  ['a removed unit', { systemd, log: logFile }, 'not-found', false],
  ["another project's unit", { systemd, log: logFile, command: elsewhere }, 'loaded', false],
] as const

for (const [title, fields, answer, isRefused] of rows) {
  test(`start NAME: ${isRefused ? 'names systemctl for' : 'ignores'} ${title}`, async (t) => {
    const account = new Account(t, {
      'preforkd.config.json': '{ "name": "shop", "app": "missing.js" }',
      systemctl: `#!/bin/sh\necho "${answer}"`,
    })
    chmodSync(join(account.project, 'systemctl'), 0o755)
    const command = { ...elsewhere, cwd: account.project }
    const record = { version: 1, host: hostname(), name: 'shop', projects: [], command, ...fields }
    account.write('../.local/state/preforkd/servers/shop.json', JSON.stringify(record))
    const env = { PATH: `${account.project}:${process.env.PATH}` }
    const { stderr } = await account.run(['start', 'shop'], { env })
    t.match(stderr, isRefused ? 'type systemctl --user start shop.service' : 'missing.js')
    t.equal(stderr.includes('last ran in shop.service'), answer.includes('/bin/runner'))
  })
}
