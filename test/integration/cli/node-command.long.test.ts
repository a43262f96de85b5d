/** What people type first: `npm start`, `node server.js`, an ecosystem file. */

import { test } from 'tap'
import { expandCommand } from '../../../src/cli/node-command.js'
import { normalizeArgs } from '../../../src/cli/normalize-args.js'
import { CliRun } from '../../support/harness/run.js'

const packageWithBin = (name: string) => ({
  'package.json': JSON.stringify({ bin: { [name]: 'bin.js' } }),
  'bin.js': '',
})

const project = {
  'package.json': JSON.stringify({
    version: '1.2.3',
    scripts: {
      start: 'MODE=live node --enable-source-maps server.js --a',
      dotenv: 'node --env-file=.env server.js',
      piped: 'node server.js | tee log',
      built: 'MODE=live node server.js',
      prebuilt: 'tsc',
      dev: 'nodemon server.js',
    },
  }),
  'server.js': `
    const text = [process.env.MODE, process.env.npm_package_version, process.argv[2]].join()
    require('node:net').createServer((socket) => socket.end(text)).listen(0)`,
  'ecosystem.config.js': "module.exports = { apps: [{ script: 'server.js' }] }",
  'apps.yml': 'apps:\n  - script: server.js',
  'ecosystem.js': 'module.exports = { script: 1 }; server.listen(80)',
  node_modules: { next: packageWithBin('next'), nodemon: packageWithBin('nodemon') },
}

/** Words are separated by commas, if there are any. The directory is shown as `~`. */
function normalize(typed: string, cwd: string): string {
  const argv = typed.split(typed.includes(',') ? ',' : ' ')
  const args = normalizeArgs(argv, cwd, (words) => expandCommand(words, cwd))
  return args.join(' ').replaceAll(cwd, '~')
}

test('expandCommand: Node.js decides which flags take the next word as their value', async (t) => {
  const cwd = t.testdir(project)
  for (const flags of [
    '--heapsnapshot-signal SIGUSR2',
    '--disable-proto delete --no-warnings',
    '--diagnostic_dir reports --expose-gc',
    '-C development -r ./a.cjs',
    // Node.js accepts the first of these only together with the second.
    '--heap-prof-name=a --heap-prof',
  ]) {
    const expected = flags.replace(/\S+/g, '--node-args=$&')
    t.equal(normalize(`node ${flags} server.js a`, cwd), `${expected} ~/server.js a`)
    t.match(normalize(`tsx ${flags} server.js a`, cwd), `=tsx ${expected} ~/server.js a`)
  }
  t.equal(normalize('node --env-file .env server.js', cwd), '--env-file .env ~/server.js')
  t.match(normalize('tsx --stack-size=900 server.js', cwd), '=--stack-size=900 ~/server.js')
})

test('expandCommand: a command becomes the Node.js app that it runs', async (t) => {
  const cwd = t.testdir(project)
  const start = '--node-args=--enable-source-maps ~/server.js --a'
  for (const [typed, expected] of [
    ['npm start', start],
    ['start npm -- start', start],
    ['start,npm run start', start],
    ['--kids 2 npm start -- --kids 3', `--kids 2 ${start} --kids 3`],
    ['--upgrade npm start', `--upgrade=on ${start}`],
    ['npm run dotenv', '--env-file=.env ~/server.js'],
    ['next start -p 80', '~/node_modules/next/bin.js start -p 80'],
    ['node server.js -v', '~/server.js -v'],
    ['tsx server.ts', '--node-args=--import --node-args=tsx ~/server.ts'],
    ['ecosystem.js', 'ecosystem.js'],
    ['missing.js', 'missing.js'],
  ] as const) {
    t.equal(normalize(typed, cwd), expected, typed)
  }
})

test("expandCommand: finds a command by a dependency's bin field, behind any shim", async (t) => {
  const cwd = t.testdir({
    'package.json': JSON.stringify({
      scripts: { start: 'kit-serve', unlinked: 'tool' },
      dependencies: { missing: '1', '@kit/serve': '1' },
      devDependencies: { '@kit/tool': '1' },
    }),
    node_modules: {
      '.bin': { 'kit-serve': '#!/bin/sh\nrun-it-somehow' },
      '@kit': { serve: packageWithBin('kit-serve'), tool: { 'package.json': '{"bin":"t.js"}' } },
    },
  })
  for (const [typed, expected] of [
    ['pnpm start', '~/node_modules/@kit/serve/bin.js'],
    ['pnpm exec kit-serve -p 80', '~/node_modules/@kit/serve/bin.js -p 80'],
    ['yarn unlinked', '~/node_modules/@kit/tool/t.js'],
  ] as const) {
    t.equal(normalize(typed, cwd), expected, typed)
  }
})

test("expandCommand: reads Yarn's Plug'n'Play files, and runs none of them", async (t) => {
  const located = (packageLocation: string, packageDependencies: unknown[] = []) => ({
    packageLocation,
    packageDependencies,
  })
  const virtual = 'virtual:ab#npm:2.0.0'
  const data = JSON.stringify(
    {
      packageRegistryData: [
        [
          'api',
          [
            [
              'workspace:api',
              located('./api/', [
                ['peer', null],
                ['kit', ['@kit/serve', virtual]],
              ]),
            ],
          ],
        ],
        [
          '@kit/serve',
          [
            ['npm:1.0.0', located('./1.zip/')],
            [virtual, located("./it's/2.zip/")],
          ],
        ],
      ],
    },
    undefined,
    2,
  )
  const lockEntry = (version: string) =>
    `"@kit/serve@npm:${version}":\n  resolution: "@kit/serve@npm:${version}"\n  bin:\n    serve: ./v${version}.js\n  linkType: hard\n`
  const files = {
    'yarn.lock': `${lockEntry('1.0.0')}\n${lockEntry('2.0.0')}`.replaceAll('\n', '\r\n'),
    '.pnp.loader.mjs': '',
    api: { 'package.json': '{"scripts":{"start":"serve -p 80","own":"node -r a server.js"}}' },
  }
  const root = t.testdir({
    inline: {
      ...structuredClone(files),
      '.pnp.cjs': `throw 1\nconst state = '${data.replace(/['\n]/g, '\\$&')}';`,
    },
    split: { ...structuredClone(files), '.pnp.cjs': 'throw 1', '.pnp.data.json': data },
  })
  const flags = ['--require=../.pnp.cjs', '--experimental-loader=../.pnp.loader.mjs']
  for (const project of [`${root}/inline`, `${root}/split`]) {
    const expand = (typed: string) => {
      const { nodeFlags, appAndArgs } = expandCommand(typed.split(' '), `${project}/api`) ?? {}
      return [nodeFlags, appAndArgs?.join(' ').replace(project, '~')]
    }
    t.same(expand('yarn start'), [flags, "~/it's/2.zip/v2.0.0.js -p 80"])
    t.same(expand('serve'), [flags, "~/it's/2.zip/v2.0.0.js"])
    t.same(expand('yarn own'), [[...flags, '-r', 'a'], '~/api/server.js'])
    t.same(expand('yarn node server.js'), [flags, '~/api/server.js'])
  }
})

test("expandCommand: an app's file is run as it is, even if it is named like a command", async (t) => {
  const cwd = t.testdir({ ...project, 'npm.js': '', next: { 'index.js': '' }, 'start.js': '' })
  for (const typed of ['npm start', 'next start', '--kids 2 npm start', 'start']) {
    t.equal(normalize(typed, cwd), typed)
  }
})

test('expandCommand: a command that cannot be run gets an error with the reason and an alternative', async (t) => {
  const cwd = t.testdir(project)
  for (const [typed, message] of [
    ['npm run piped', /runs a shell command: node server.js \| tee log; .* preforkd server.js$/],
    ['start,node a.js && node b.js', /it needs a shell; /],
    [
      'npm run built',
      /a prebuilt script.*; type: npm run prebuilt && MODE=live preforkd server.js$/,
    ],
    ['npm run dev', /nodemon would start your server in a process of its own/],
    ['npm run nothing', /is not a script in /],
    ['start ecosystem.config.js', /convert it with preforkd migrate ecosystem.config.js/],
    [
      'start ecosystem.config.js --env production',
      /migrate --env production ecosystem.config.js >/,
    ],
    ['apps.yml --env=staging', /migrate --env staging apps.yml >/],
    ['apps.yml', /preforkd migrate apps.yml/],
  ] as const) {
    t.throws(() => normalize(typed, cwd), { exitCode: 2, message }, typed)
  }
})

test("preforkd npm start: the app gets its script's variables and arguments", async (t) => {
  const args = ['--kids', '1', '--listen', '127.0.0.1:0', 'npm', 'start']
  const run = new CliRun(t, args, { cwd: t.testdir(project) })
  await run.ready()
  t.equal(await run.exchange(), 'live,1.2.3,--a')
  await run.stop(t)
})
