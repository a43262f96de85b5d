/** Which directories count as the same project. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { findOnlyServerIndex, isOtherProject } from '../../../../src/cli/project-match.js'
import {
  findProject,
  findServerProjects,
  type Project,
} from '../../../../src/features/admin/project.js'
import type { Options } from '../../../../src/options/registry.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'

/** Parses `PATH`, optionally followed by `->REAL_PATH`, `name=PACKAGE` and `config`. */
function parseProject(text: string): Project {
  const [path = '', ...words] = text.split(' ')
  const valueAfter = (prefix: string) =>
    words.find((word) => word.startsWith(prefix))?.slice(prefix.length)
  return {
    path,
    realPath: valueAfter('->') ?? path,
    packageName: valueAfter('name=') ?? '',
    hasConfiguration: words.includes('config'),
  }
}

const sameProjectPairs = [
  ['/srv/shop', '/srv/shop'],
  ['/data/shop', '/srv/shop ->/data/shop'],
  ['/srv/shop/releases/b', '/srv/shop/releases/a'],
  ['/srv/shop/releases/b name=store', '/srv/shop/current ->/srv/shop/releases/a name=shop'],
  ['/srv/shop/releases/b/api config', '/srv/shop/current/api config'],
  ['/srv/shop/releases/b', '/srv/shop/releases/a/dist'],
  ['/srv/shop/v2', '/srv/shop/v1'],
  ['/srv/shop-1.3.0', '/srv/shop-1.2.9'],
  ['/srv/shop/9fceb02', '/srv/shop/e83c516'],
  ['/srv/shop/green', '/srv/shop/live ->/srv/shop/blue'],
  ['/srv/shop/releases/124/backend name=backend', '/srv/shop/releases/123/backend name=backend'],
  ['/srv/shop/124/backend name=backend', '/srv/shop/123/backend name=backend'],
  ['/srv/shop/green name=shop', '/srv/shop/live ->/srv/shop/blue name=shop'],
  ['/srv/shop-green/api name=api', '/srv/shop-blue/api name=api'],
  ['/srv/shop/build-124 name=shop', '/srv/shop/build-123 name=shop'],
  ['/srv/shop-9fceb02 name=shop', '/srv/shop-e83c516 name=shop'],
  ['/srv/shop/20240201-9fceb02 name=shop', '/srv/shop/current name=shop'],
  ['/srv/shop/dist name=shop', '/srv/shop name=shop'],
  ['/repo name=all', '/repo/apps/shop name=shop config'],
  ['/srv/shop/live ->/srv/shop/blue', '/srv/shop/green'],
  ['/srv/shop/builds/green', '/srv/shop/live ->/srv/shop/builds/blue'],
  ['/srv/shop name=shop config', '/srv/shop/dist name=shop config'],
  ['/srv/shop name=shop', '/srv/shop/dist'],
  ['/srv/shop/v2 name=shop', '/srv/shop/v1'],
  ['/srv/shop/v2', '/srv/shop/v1 name=shop'],
] as const

const otherProjectPairs = [
  ['/srv/blog', '/srv/shop'],
  ['/srv/shop', '/srv/shop-admin'],
  ['/srv/app1', '/srv/app2'],
  ['/srv/blog/backend name=backend', '/srv/shop/backend name=backend'],
  ['/srv/blog name=app', '/srv/shop name=app'],
  ['/srv/customer1 name=shop', '/srv/customer2 name=shop'],
  ['/srv/staging/releases/2 name=shop', '/srv/production/releases/1 name=shop'],
  ['/srv/blog/green name=app', '/srv/shop/blue name=app'],
  ['/srv/green name=blog', '/srv/blue name=shop'],
  ['/srv/blog/releases/1', '/srv/shop/releases/1'],
  ['/srv/blog/current', '/srv/shop/current'],
  ['/srv/1 name=blog', '/srv/2 name=shop'],
  ['/data/blog', '/srv/shop ->/data/shop'],
  ['/repo/apps/blog', '/repo/apps/shop'],
  ['/repo/apps/blog name=blog', '/repo name=all'],
  ['/srv config', '/srv/shop config'],
  ['/data/blog', '/shop ->/data/shop'],
  ['/srv/blog/green', '/srv/shop/live ->/srv/shop/blue'],
  ['/srv/shop/green name=blog', '/srv/shop/live ->/srv/shop/blue name=shop'],
  ['/srv/shop/v2 config', '/srv/shop/v1/api config'],
] as const

test('isOtherProject: releases of one app are one project, and other apps are not', async (t) => {
  for (const [expected, pairs] of [
    [false, sameProjectPairs],
    [true, otherProjectPairs],
  ] as const) {
    for (const [own, server] of pairs) {
      t.equal(
        isOtherProject(parseProject(own), [parseProject(server)]),
        expected,
        `${own} | ${server}`,
      )
    }
  }
  t.notOk(isOtherProject(parseProject('/srv/blog'), []), 'a server that reports no projects')
})

test('findProject: finds the nearest package.json or configuration file', async (t) => {
  const root = t.testdir({
    'package.json': '\ufeff{ "name": "shop" }\r\n',
    src: { lib: {} },
    api: { 'preforkd.config.json': '{}' },
    broken: { 'package.json': '{' },
  })
  t.has(findProject(join(root, 'src/lib')), { path: root, packageName: 'shop' })
  t.has(findProject(join(root, 'api')), { path: join(root, 'api'), hasConfiguration: true })
  t.has(findProject(join(root, 'broken')), { path: join(root, 'broken'), packageName: '' })
  t.equal(findProject('/'), undefined)
})

test('findServerProjects: includes the directories of code and configuration, but not $HOME', async (t) => {
  const root = shortTempDirectory(t)
  const [home, code, settings] = [join(root, 'home'), join(root, 'code'), join(root, 'etc')]
  for (const directory of [home, code, settings]) mkdirSync(directory)
  writeFileSync(join(home, 'package.json'), '{}')
  writeFileSync(join(code, 'package.json'), '{ "name": 7 }')
  const { HOME } = process.env
  process.env.HOME = home
  t.teardown(() => {
    if (HOME === undefined) delete process.env.HOME
    else process.env.HOME = HOME
  })
  const options = { chdir: home, serves: { path: join(code, 'lib/app.js') } } as Options
  const projects = findServerProjects(options, [join(settings, 'a.json'), join(code, 'b.json')])
  t.strictSame(
    projects
      .filter(({ path }) => path.startsWith(root))
      .map(({ path, packageName }) => [path, packageName]),
    [
      [settings, ''],
      [code, ''],
    ],
  )
})

test("findOnlyServerIndex: selects a project's server only if there is no doubt", async (t) => {
  // biome-ignore format: one row a line
  const table: [title: string, own: string, servers: string[][], index: number][] = [
    ['beside another project', '/shop', [['/blog'], ['/shop']], 1],
    ['through a symlink', '/data/shop', [['/shop ->/data/shop'], ['/blog']], 0],
    ['after a switch of the symlink', '/a/current ->/a/2', [['/a/current ->/a/1'], ['/blog']], 0],
    ['with its code in a package', '/shop', [['/shop', '/shop/node_modules/next'], ['/blog']], 0],
    ['in an app of a monorepo', '/repo/a', [['/repo', '/repo/a'], ['/repo', '/repo/b']], 0],
    ['in the root of a monorepo', '/repo', [['/repo/a'], ['/blog']], -1],
    ['with two servers', '/shop', [['/shop'], ['/shop']], -1],
    ['with none', '/shop', [['/blog'], ['/wiki']], -1],
    ['beside an unknown project', '/shop', [['/shop'], []], -1],
    ['with only an unknown project', '/shop', [['/blog'], []], -1],
    ['beside another release', '/shop/v2', [['/shop/v2'], ['/shop/v1']], -1],
    ['with only a similar path', '/customers/1', [['/customers/2'], ['/blog']], -1],
    ['where another app was started', '/shop', [['/shop', '/blog'], ['/wiki']], -1],
  ]
  for (const [title, own, servers, index] of table) {
    const projects = servers.map((each) => each.map(parseProject))
    t.equal(findOnlyServerIndex(parseProject(own), projects), index, title)
  }
})
