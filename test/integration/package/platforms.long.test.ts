/**
 * A project that depends on preforkd installs on Windows and macOS, and only running preforkd fails.
 * These tests run on Linux with a changed `process.platform`.
 */

import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { cliPath } from '../../support/harness/test-process.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const readJson = (name: string) => JSON.parse(readFileSync(join(root, name), 'utf8'))
const windowsMessage = 'preforkd does not run on Windows; use WSL'

function runNodeAs(platform: string, args: readonly string[], cwd = root) {
  const pretend = `data:text/javascript,Object.defineProperty(process, 'platform', { value: '${platform}' })`
  return spawnSync(process.execPath, ['--import', pretend, ...args], {
    cwd,
    // ComSpec is the shell on Windows.
    env: { ...process.env, comspec: '/bin/sh', npm_config_update_notifier: 'false' },
    encoding: 'utf8',
    timeout: 120_000,
  })
}

t.test('install: no required package is restricted to a platform', async (t) => {
  const locked = readJson('package-lock.json').packages as Record<string, Record<string, unknown>>
  const restricted = Object.entries({ ...locked, 'package.json': readJson('package.json') }).filter(
    ([, { os, cpu, libc, optional }]) => (os || cpu || libc) && !optional,
  )
  t.strictSame(restricted, [])
})

for (const [platform, status, steps] of [
  ['win32', 0, 'js'],
  ['darwin', 0, 'addons js'],
  ['linux', 1, 'addons'],
] as const) {
  t.test(
    `install from git: exit code ${status} on ${platform} if C does not compile`,
    async (t) => {
      const clone = shortTempDirectory(t)
      const scripts = {
        'build:addons': 'echo addons && exit 1',
        'build:js': 'echo js && mkdir dist src',
      }
      writeFileSync(join(clone, 'package.json'), JSON.stringify({ scripts, exports: {} }))
      const result = runNodeAs(platform, [join(root, 'src/scripts/prepare.mjs')], clone)
      t.equal(result.status, status, result.stderr)
      t.equal(result.stdout.trim().replaceAll('\n', ' '), steps)
      t.notOk(existsSync(join(clone, 'prebuilds')))
    },
  )
}

t.test(
  'install from git: a failed download of the headers is printed, with the remedy',
  async (t) => {
    const clone = shortTempDirectory(t)
    for (const file of ['src/scripts/build-addons.sh', 'src/native/binding.gyp', 'package.json'])
      cpSync(join(root, file), join(clone, file))
    const { status, stderr } = spawnSync('npm', ['run', '--silent', 'build:addons'], {
      cwd: clone,
      env: {
        PATH: process.env.PATH,
        HOME: clone,
        NODEJS_ORG_MIRROR: 'http://127.0.0.1:1',
        // No installation has the headers of this version.
        npm_config_target: '20.99.0',
        npm_config_globalconfig: join(clone, 'none'),
        npm_config_update_notifier: 'false',
      },
      encoding: 'utf8',
    })
    t.equal(status, 1)
    t.match(stderr, /gyp ERR! stack .*set npm_config_nodedir/s)
  },
)

t.test('Windows: every command says in one line that it needs WSL', async (t) => {
  for (const args of [['server.js'], ['status']]) {
    const { status, stdout, stderr } = runNodeAs('win32', [cliPath, ...args])
    t.strictSame([status, stdout, stderr], [2, '', `preforkd: ${windowsMessage}\n`])
  }
})

t.test('Windows: all entry points can be imported, and starting a server fails', async (t) => {
  const paths = Object.keys(readJson('package.json').exports).filter((path) => !/json$/.test(path))
  const program = `${paths.map((path) => `import 'preforkd${path.slice(1)}'`).join('\n')}
    import { createPreforker } from 'preforkd'
    try {
      await createPreforker({ handler: 'examples/echo/handler.js', listen: '127.0.0.1:0' }).start()
    } catch (error) {
      console.log(error.message)
    }`
  const { stdout, stderr } = runNodeAs('win32', ['--input-type=module', '--eval', program])
  t.equal(stdout, `${windowsMessage}\n`, stderr)
})
