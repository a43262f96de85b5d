/** Paths are stored as they were given, and each reload or upgrade resolves them again. */

import { chownSync, cpSync, linkSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { type Test, test } from 'tap'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, type RunOptions } from '../../support/harness/run.js'
import { cliPath } from '../../support/harness/test-process.js'
import { appSource, Site } from './releases.js'
import { UserSession } from './user-session.js'

const packageRoot = join(dirname(cliPath), '../..')
const needsRoot = process.geteuid?.() !== 0 && 'needs root'
/** A busy machine may add the notice of a slow start. */
const noWarning = /^(.*is not up yet.*\n)?$/

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  rmSync(path, { force: true })
  symlinkSync(relative(dirname(path), target), path)
}

/** Installs a copy of preforkd that reports this version. Returns its script. */
function installPreforkd(directory: string, version = '0.0.1'): string {
  const files = ['dist/cli/main.js', 'dist/parent.cjs', 'dist/kid.cjs', 'dist/kid']
  const natives = ['preforkd.node', 'launch'].map((name) => `src/native/build/Release/${name}`)
  for (const name of [...files, ...natives, 'dist/page.html']) {
    cpSync(join(packageRoot, name), join(directory, name), { recursive: true })
  }
  writeFileSync(
    join(directory, 'package.json'),
    JSON.stringify({ name: 'preforkd', type: 'module', version }),
  )
  link(join(packageRoot, 'node_modules'), join(directory, 'node_modules'))
  return join(directory, 'dist/cli/main.js')
}

/** Puts this Node.js at another path. */
function installNode(path: string): string {
  mkdirSync(dirname(path), { recursive: true })
  try {
    linkSync(process.execPath, path)
  } catch {
    cpSync(process.execPath, path)
  }
  return path
}

/** Types a command for the site's server, and waits for its end. */
async function type(t: Test, site: Site, line: string, options: RunOptions = {}): Promise<CliRun> {
  const args = [...line.split(' '), '--control', site.path('control')]
  const run = new CliRun(t, args, { cwd: site.root, ...options })
  await run.ended
  return run
}

async function versionOf(t: Test, site: Site): Promise<string> {
  return JSON.parse((await type(t, site, 'status --json')).stdout).version
}

async function stop(t: Test, site: Site, run: CliRun): Promise<void> {
  await type(t, site, 'stop')
  await run.end(t)
}

/** A release whose start script is the command of a package with another name. */
function writeKitRelease(site: Site, n: number, manager: 'npm' | 'pnpm', start = `kit-serve ${n}`) {
  const modules = `r${n}/node_modules`
  const store = manager === 'npm' ? '' : `.pnpm/@kit+serve@${n}.0.0/node_modules/`
  const script = `${store}@kit/serve/bin${n}.js`
  site.write('.', {
    [`r${n}/package.json`]: JSON.stringify({ version: `v${n}`, scripts: { start } }),
    [`${modules}/${script}`]: appSource(`[${n}, process.argv[2], process.env.npm_package_version]`),
  })
  if (manager === 'npm') link(site.path(modules, script), site.path(modules, '.bin/kit-serve'))
  else {
    link(site.path(modules, store, '@kit/serve'), site.path(modules, '@kit/serve'))
    site.write(modules, {
      '.bin/kit-serve': `#!/bin/sh\nexec node  "$basedir/../${script}" "$@"\n`,
    })
  }
  site.link(`r${n}`)
}

for (const manager of ['npm', 'pnpm'] as const) {
  test(`${manager} start: a reload runs the command of the new release`, async (t) => {
    const site = new Site(t)
    writeKitRelease(site, 1, manager)
    const run = await site.start(['--kids', '1', manager, 'start'], site.inside)
    writeKitRelease(site, 2, manager)
    t.match(await type(t, site, 'reload --force'), { exit: 0, stderr: /^$/ })
    t.equal(await run.exchange(), '2,2,v2')
    await type(t, site, 'rollback')
    t.equal(await run.exchange(), '1,1,v1', 'the first generation stayed pinned')
    await run.stop(t)
  })
}

test('npm start: a reload warns about changes to the start script that it cannot apply', async (t) => {
  const site = new Site(t)
  writeKitRelease(site, 1, 'npm')
  const run = await site.start(['--kids', '1', 'npm', 'start'], site.inside)
  writeKitRelease(site, 2, 'npm', 'PREFORKD_LOG_LEVEL=nonsense kit-serve 2')
  t.match((await type(t, site, 'reload --force')).stdout, /variables of npm start have changed/)
  t.equal(await run.exchange(), '2,2,v2')
  site.write('r2', { 'package.json': '{"scripts":{"start":"a && b"}}' })
  t.match(await type(t, site, 'reload --force'), {
    exit: 0,
    stdout: /bin2\.js, as before, but a new start would fail: cannot run npm start/,
  })
  await run.stop(t)
})

test('npm start: an upgrade drops the variables that only the old start script set', async (t) => {
  const site = new Site(t)
  const files = (start: string) => ({
    'package.json': JSON.stringify({ scripts: { start } }),
    'a.js': appSource('[process.env.A, process.env.B]'),
  })
  site.link('r1', files('A=1 node a.js'))
  const run = await site.start(['--kids', '1', 'npm', 'start'], site.inside)
  site.link('r2', files('B=2 node a.js'))
  await type(t, site, 'ctl upgrade')
  await run.logged(/^stopped$/)
  t.equal(await run.exchange(), ',2')
  await stop(t, site, run)
})

test("startup command: the systemd unit's ExecStart and ExecReload follow the release symlink", async (t) => {
  const site = new Site(t)
  site.link('r1', { 'a.js': appSource('1') })
  const flags = ['--kids', '1', '--listen', '127.0.0.1:0', '--control', site.path('control')]
  const generate = async (options: RunOptions) => {
    const run = new CliRun(t, ['startup', ...flags, 'a.js'], options)
    await run.ended
    return run
  }
  t.match((await generate({ cwd: site.current })).stderr, `to follow ${site.current}`, 'no PWD')
  const { stdout: unit } = await generate(site.inside)
  const values = (name: string) =>
    [...unit.matchAll(RegExp(`^${name}=(.*)$`, 'gm'))].map((m) => m[1] as string)
  const execute = (name: string) => {
    const [node, program, ...args] = (values(name)[0] as string).split(' ') as [string, string]
    const env = Object.fromEntries(values('Environment').map((each) => each.split('=')))
    return new CliRun(t, args, { node, program, env, cwd: values('WorkingDirectory')[0] })
  }
  const run = execute('ExecStart')
  await run.ready()
  site.link('r2', { 'a.js': appSource('2') })
  t.equal(await execute('ExecReload').ended, 0)
  t.equal(await run.exchange(), '2')
  await run.stop(t)
})

test('reload command: warns if it is run in a release directory that the server does not serve', async (t) => {
  const site = new Site(t)
  for (const n of [1, 2]) site.write(`releases/${n}`, { 'a.js': appSource(`${n}`) })
  const run = await site.start(['--kids', '1', 'a.js'], { cwd: site.path('releases/1') })
  t.match(await type(t, site, 'reload --force', { cwd: site.path('releases/2') }), {
    exit: 0,
    stderr: `the server still runs ${site.path('releases/1')}; to deploy ${site.path('releases/2')}`,
  })
  t.equal((await type(t, site, 'reload --force', { cwd: site.path('releases/1') })).stderr, '')
  await run.stop(t)
})

test('upgrade: switches to the version of preforkd that pnpm has installed since the start', async (t) => {
  const site = new Site(t)
  const install = (version: string) => {
    const directory = site.path(`node_modules/.pnpm/preforkd@${version}/node_modules/preforkd`)
    const script = installPreforkd(directory, version)
    link(directory, site.path('node_modules/preforkd'))
    return script
  }
  site.write('.', { 'a.js': appSource('1') })
  const options = { cwd: site.root, program: install('1.0.0') }
  const startup = new CliRun(t, ['startup', 'a.js'], options)
  await startup.ended
  t.match(startup.stdout, ` ${site.path('node_modules/preforkd/dist/cli/main.js')} a.js\n`)
  const run = await site.start(['--kids', '1', 'a.js'], options)
  install('2.0.0')
  t.match(await type(t, site, 'ctl upgrade'), { exit: 0, stderr: noWarning })
  t.equal(await versionOf(t, site), '2.0.0')
  await stop(t, site, run)
})

test('upgrade: Node.js follows its symlink, and the server survives its removal', async (t) => {
  const site = new Site(t)
  site.write('.', { 'a.js': appSource('process.execPath') })
  const node = site.path('bin/node')
  link(installNode(site.path('v1/node')), node)
  const run = await site.start(['--kids', '1', 'a.js'], { cwd: site.root, node })
  link(installNode(site.path('v2/node')), node)
  t.match(await type(t, site, 'ctl upgrade', { node }), { exit: 0, stderr: noWarning })
  await run.logged(/^stopped$/)
  t.equal(await run.exchange(), site.path('v2/node'))
  site.prune('v2')
  t.match(await type(t, site, 'ctl upgrade'), { exit: 0, stderr: /v2\/node has been removed/ })
  t.match(await type(t, site, 'reload --force'), { exit: 0 })
  await stop(t, site, run)
})

test('upgrade --update-env: switches to the Node.js and preforkd of the calling shell, as with nvm', async (t) => {
  const site = new Site(t)
  site.write('.', { 'a.js': appSource('[process.execPath, process.env.FLAG]') })
  const install = (version: string) => {
    // A copy, because a hard link would count as the same Node.js.
    const node = site.path(version, 'bin/node')
    cpSync(process.execPath, node)
    const program = installPreforkd(site.path(version, 'lib/node_modules/preforkd'), version)
    return { node, program, cwd: site.root, env: { FLAG: version } }
  }
  const run = await site.start(['--kids', '1', 'a.js'], install('1.0.0'))
  const shell = install('2.0.0')
  t.match(await type(t, site, 'ctl upgrade', shell), {
    exit: 0,
    stderr: /stays on .*1\.0\.0\/bin\/node; to switch .* upgrade --update-env\n$/,
  })
  await run.logged(/^stopped$/)
  site.prune('1.0.0')
  t.match(await type(t, site, 'ctl upgrade', shell), { exit: 1, stderr: /removed.*--update-env/ })
  t.match(await type(t, site, 'ctl upgrade --update-env', shell), { exit: 0, stderr: noWarning })
  t.equal(await versionOf(t, site), '2.0.0')
  await waitUntil(async () => (await run.exchange()) === `${shell.node},2.0.0`, 'the new kid')
  await stop(t, site, run)
})

test('upgrade: a server run by root does not switch to a Node.js that another user could replace', {
  skip: needsRoot,
}, async (t) => {
  const site = new Site(t)
  site.write('.', { 'a.js': appSource('process.execPath') })
  const node = site.path('bin/node')
  link(process.execPath, node)
  const run = await site.start(['--kids', '1', 'a.js'], { cwd: site.root, node })
  link(installNode(site.path('theirs/node')), node)
  chownSync(site.path('theirs'), 12_345, 12_345)
  t.match(await type(t, site, 'ctl upgrade --update-env', { node }), {
    exit: 1,
    stderr: /runs as root, and user 12345 could replace/,
  })
  await type(t, site, 'ctl upgrade')
  await run.logged(/^stopped$/)
  t.equal(await run.exchange(), process.execPath)
  await stop(t, site, run)
})

test('server list: commands still reach it after preforkd is reinstalled, and it logs a stopped server', async (t) => {
  const servers = ['a', 'b'].map((name) => ({ name, app: 'a.cjs', kids: 1 }))
  const user = new UserSession(t, { 'a.cjs': appSource('1'), 'preforkd.config.json': servers })
  const directory = user.path('node_modules/preforkd')
  const list = new CliRun(t, [], { ...user.runOptions(), program: installPreforkd(directory) })
  await list.logged(/^up: a, b$/)
  rmSync(directory, { recursive: true })
  installPreforkd(directory)
  await user.run('stop b')
  await list.logged(/^b was stopped$/)
  t.match((await user.run('start b')).stdout, /^started \(server b/)
  await list.stop(t)
  t.notMatch(list.stderr, 'a was stopped', 'not when the whole list stops')
})
