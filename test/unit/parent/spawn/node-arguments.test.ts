/** Tests the Node.js flags that kids are started with. */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Test, test } from 'tap'
import { resolveNodeArguments } from '../../../../src/parent/kids/spawn/node-arguments.js'

/** A directory with two modules, and a package with different files for `import` and `require`. */
function projectDirectory(t: Test): string {
  return t.testdir({
    'pre.cjs': '',
    'current.cjs': t.fixture('symlink', 'pre.cjs'),
    'load me.mjs': '',
    node_modules: {
      both: {
        'package.json': JSON.stringify({
          exports: { import: { dev: './dev.mjs', default: './b.mjs' }, require: './b.cjs' },
        }),
        'b.mjs': '',
        'dev.mjs': '',
        'b.cjs': '',
      },
    },
  })
}

test("Node.js flags of kids: the parent's without unsupported ones, followed by nodeArgs", async (t) => {
  const inheritedFlags = [
    '--enable-source-maps',
    '--inspect-port',
    '9230',
    '--max_old_space_size=200',
    '-e',
    'a=1',
    '--test-reporter',
    'tap',
    '--input-type=module',
    '--env-file=.env',
    '--env-file',
    'b.env',
    '--watch-path',
    './src',
    '--conditions',
    'x',
    '-C',
    'y',
    '--inspect',
  ]
  const { args, preloadedModules } = resolveNodeArguments(
    inheritedFlags,
    ['--no-warnings'],
    '/a',
    '/a',
  )
  t.strictSame(args, [
    '--enable-source-maps',
    '--max_old_space_size=200',
    '--conditions',
    'x',
    '-C',
    'y',
    '--no-warnings',
  ])
  t.strictSame(preloadedModules, [])
})

test("Node.js flags of kids: a preload's path resolves to the same file in any directory", async (t) => {
  const projectDir = projectDirectory(t)
  const url = pathToFileURL(join(projectDir, 'load me.mjs')).href
  for (const targetDir of [projectDir, '/']) {
    const { args, preloadedModules } = resolveNodeArguments(
      ['--import', './load%20me.mjs?a=1', '-r', './pre', '--require=./pre.cjs'],
      ['--loader=./load%20me.mjs', '--import', 'data:text/javascript,', '--import=node:fs'],
      projectDir,
      targetDir,
    )
    t.strictSame(args, [
      '--import',
      `${url}?a=1`,
      '-r',
      join(projectDir, 'pre'),
      `--require=${join(projectDir, 'pre.cjs')}`,
      `--loader=${url}`,
      '--import',
      'data:text/javascript,',
      '--import=node:fs',
    ])
    const files = ['load me.mjs', 'pre.cjs', 'load me.mjs'].map((file) => join(projectDir, file))
    t.strictSame(preloadedModules, files, 'the files that can be checked before the kid starts')
    const currentFlags = ['--require', join(projectDir, 'current.cjs')]
    t.strictSame(
      resolveNodeArguments(currentFlags, [], projectDir, targetDir).args,
      currentFlags,
      'a symlink is kept, because a deploy may change it',
    )
  }
})

test("Node.js flags of kids: a preloaded package resolves as in the parent's directory", async (t) => {
  const projectDir = projectDirectory(t)
  const flags = ['--import', 'both', '-r', 'both', '--import=nowhere', '--require', 'nowhere']
  t.strictSame(resolveNodeArguments(flags, [], projectDir, projectDir).args, flags)
  const packageDir = join(projectDir, 'node_modules/both')
  const url = (file: string) => pathToFileURL(join(packageDir, file)).href
  t.strictSame(resolveNodeArguments(flags, [], projectDir, '/').args, [
    '--import',
    url('b.mjs'),
    '-r',
    join(packageDir, 'b.cjs'),
    '--import=nowhere',
    '--require',
    'nowhere',
  ])
  t.strictSame(resolveNodeArguments(['-C', 'dev', '--import=both'], [], projectDir, '/').args, [
    '-C',
    'dev',
    `--import=${url('dev.mjs')}`,
  ])
})

test("Node.js flags of kids: other relative paths are resolved against the parent's directory", async (t) => {
  const flags = ['--cpu-prof', '--cpu-prof-dir=prof', '--icu-data-dir', '../icu']
  t.strictSame(resolveNodeArguments(flags, ['--env-file=.env'], '/a/b', '/').args, [
    '--cpu-prof',
    '--cpu-prof-dir=/a/b/prof',
    '--icu-data-dir',
    '/a/icu',
    '--env-file=/a/b/.env',
  ])
})

test('Node.js flags of kids: the script and the arguments that a launcher has appended are omitted', async (t) => {
  const tsNode = '/p/node_modules/ts-node'
  for (const [flags, appended] of [
    [[], [`${tsNode}/dist/bin.js`]],
    [['--enable-source-maps'], [`${tsNode}/dist/bin.js`, '-T', '-r', 'x']],
    [['--no-warnings'], [`${tsNode}/dist/child/child-entrypoint.js`, '--brotli-base64-config=a']],
    [['-r', `${tsNode}/register/index.js`], []],
    [
      ['-r', '/a.js'],
      ['/other/launcher.js', '--presets', 'x'],
    ],
  ] as const)
    t.strictSame(resolveNodeArguments([...flags, ...appended], [], '/', '/').args, flags)
})
