/** Symlink deploys for every serving mode: three releases, of which the first gets deleted. */

import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { Client, resolveEndpoint } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, type RunOptions } from '../../support/harness/run.js'
import { appSource, type Files, Site } from './releases.js'

interface ServingMode {
  readonly files: (release: string) => Files
  readonly args: (site: Site) => string[]
  readonly options?: (site: Site) => RunOptions
  readonly isHttp?: boolean
}

const programFiles = (release: string): Files => ({ 'server.js': appSource(`'${release}'`) })
const runOptionsInsideSite = (site: Site) => site.inside
const filesWithPreload = (name: string) => (release: string) => ({
  'server.js': appSource('globalThis.release'),
  [name]: `globalThis.release = '${release}'`,
})
const configFileMode = (name: string, exports: string): ServingMode => ({
  files: (release) => ({
    'server.js': appSource(`process.env.RELEASE === '${release}' ? '${release}' : 'mixed'`),
    [name]: `${exports}{ "app": "./server.js", "env": { "RELEASE": "${release}" } }`,
  }),
  args: ({ current }) => ['--config', `${current}/${name}`],
})

const servingModes: Readonly<Record<string, ServingMode>> = {
  'a program': { files: programFiles, args: ({ current }) => [`${current}/server.js`] },
  'a program without .js': { files: programFiles, args: () => ['current/server'] },
  'a directory as the program': {
    files: (release) => ({ 'index.js': appSource(`'${release}'`) }),
    args: ({ current }) => [current],
  },
  'a program in the working directory': {
    files: programFiles,
    args: () => ['server.js'],
    options: runOptionsInsideSite,
  },
  'a working directory without PWD, as under systemd': {
    files: (release) => ({
      'server.js': appSource("require('fs').readFileSync('name')"),
      name: release,
    }),
    args: ({ current }) => [`${current}/server.js`],
    options: ({ current }) => ({ cwd: current }),
  },
  'a handler': {
    files: (release) => ({ 'h.mjs': `export default (socket) => socket.end('${release}')` }),
    args: () => ['--handler', 'current/h.mjs'],
  },
  'an HTTP handler': {
    files: (release) => ({ 'h.mjs': `export default (req, res) => res.end('${release}')` }),
    args: () => ['--protocol', 'http', '--handler', 'current/h.mjs'],
    isHttp: true,
  },
  'a program for each connection': {
    files: (release) => ({ answer: `#!/bin/sh\nprintf ${release}` }),
    args: ({ current }) => ['--program', `${current}/answer`],
  },
  'a command with chdir': {
    files: (release) => ({ name: release }),
    args: () => ['--program', 'cat name', '--chdir', 'current'],
  },
  'a server that accepts by itself': {
    files: (release) => ({
      'server.js': appSource(`'${release}'`).replace('listen(0)', 'listen({ fd: 3 })'),
    }),
    args: ({ current }) => ['--server', `${process.execPath} ${current}/server.js`],
  },
  'a kid that speaks the protocol itself': {
    files: (release) => ({
      'kid.mjs': `import { runGoodKid } from ${JSON.stringify(fixture('speak.js'))}
        // The fixture answers with its pid and a line break.
        Object.defineProperty(process, 'pid', { value: '${release}' })
        runGoodKid()`,
    }),
    args: () => ['--kid', `${process.execPath} current/kid.mjs`],
  },
  'an .mjs configuration': configFileMode('c.mjs', 'export default '),
  'a .cjs configuration': configFileMode('c.cjs', 'module.exports = '),
  'a .json configuration': configFileMode('c.json', ''),
  'a configuration that reads a file of the working directory': {
    files: (release) => ({
      'server.js': appSource('process.env.RELEASE'),
      'preforkd.config.cjs': `module.exports = { app: 'server.js', env: { RELEASE: require('fs').readFileSync('name', 'utf8') } }`,
      name: release,
    }),
    args: () => [],
    options: runOptionsInsideSite,
  },
  '-r PACKAGE with chdir': {
    files: filesWithPreload('node_modules/pre/index.js'),
    args: () => ['-r', 'pre', '--chdir', '/', 'server.js'],
    options: runOptionsInsideSite,
  },
  '--import FILE': {
    files: filesWithPreload('pre.mjs'),
    args: () => ['--import', './current/pre.mjs', 'current/server.js'],
  },
  'a preload in NODE_OPTIONS': {
    files: filesWithPreload('pre.cjs'),
    args: () => ['current/server.js'],
    options: ({ root, current }) => ({ cwd: root, env: { NODE_OPTIONS: `-r ${current}/pre.cjs` } }),
  },
  '--env-file': {
    files: (release) => ({
      'server.js': appSource('process.env.RELEASE'),
      '.env': `RELEASE=${release}`,
    }),
    args: () => ['--node-args=--env-file=current/.env', 'current/server.js'],
  },
}

async function deployThreeReleases(
  t: Test,
  { files, args, options, isHttp }: ServingMode,
): Promise<void> {
  const site = new Site(t)
  site.link('one', files('one'))
  const run = await site.start(['--kids', '1', ...args(site)], options?.(site))
  const fetchAnswer = async () => (await (isHttp ? fetchBody(run) : run.exchange())).trim()
  const reload = async () => {
    t.match(await site.ctl('reload'), /^reloaded/)
    await waitUntil(() => run.kids.length === 1, 'the old kid to exit')
  }
  site.link('two', files('two'))
  await site.ctl('kill 1')
  t.equal(await fetchAnswer(), 'one', 'a replacement kid stays with its release')
  await reload()
  t.equal(await fetchAnswer(), 'two')
  site.prune('one')
  site.link('three', files('three'))
  await reload()
  t.equal(await fetchAnswer(), 'three')
  await run.stop(t)
}

for (const [name, mode] of Object.entries(servingModes)) {
  void test(`deploy by symlink: ${name}`, (t) => deployThreeReleases(t, mode))
}

test('deploy by symlink: one of several servers restarts in the current release', async (t) => {
  const site = new Site(t)
  const files = (release: string) => ({
    ...programFiles(release),
    'preforkd.config.mjs': `export default [{ name: 'a', app: 'server.js', kids: 1, listen: '127.0.0.1:0', control: 'off' }]`,
  })
  site.link('one', files('one'))
  const run = new CliRun(t, [], site.inside)
  const { pid } = await run.ready()
  site.link('two', files('two'))
  site.prune('one')
  process.kill(pid, 'SIGKILL')
  const { addresses } = await run.logged(/^ready: /, 2)
  const { text } = await new Client(resolveEndpoint((addresses as string[])[0] ?? '')).outcome
  t.equal(text, 'two')
  await run.stop(t)
})
