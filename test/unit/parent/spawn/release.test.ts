/** Tests which paths a release pins. */

import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import { pinNodeOptions } from '../../../../src/parent/kids/spawn/node-arguments.js'
import { PinnedPaths } from '../../../../src/parent/kids/spawn/pinned-paths.js'
import { pinRelease } from '../../../../src/parent/kids/spawn/release.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'

/** Creates a symlink to a release directory whose name needs shell quoting. */
function createReleaseSymlink(t: Test) {
  const root = shortTempDirectory(t)
  const [link, real] = [`${root}/current`, `${root}/it's 1`]
  mkdirSync(`${real}/node_modules/.bin`, { recursive: true })
  for (const name of ['s.js', 'kid.py', 'feed.xml']) writeFileSync(`${real}/${name}`, '')
  symlinkSync('../../s.js', `${real}/node_modules/.bin/next`)
  symlinkSync(real, link)
  return { root, link, real }
}

const pinnedRelease = (options: PreforkerOptions) =>
  pinRelease(parseOptions(options), { env: {}, envFileVariables: {} })

test('pinRelease: the entry file keeps its name, and its directory is resolved', async (t) => {
  const { link, real } = createReleaseSymlink(t)
  for (const entry of ['', '/s.js', '/s', '/node_modules/.bin/next']) {
    const { serves, directory } = pinnedRelease({ handler: link + entry })
    t.same([serves, directory], [{ kind: 'handler', path: real + entry, protocol: 'tcp' }, real])
  }
})

test('pinRelease: with --preserve-symlinks the entry file stays as it was given', async (t) => {
  const handler = `${createReleaseSymlink(t).link}/s.js`
  t.has(pinnedRelease({ handler, nodeArgs: ['--preserve-symlinks'] }).serves, { path: handler })
})

test('pinRelease: for code outside the symlink, the release is the symlinked working directory', async (t) => {
  const { root, link: symlinkPath, real } = createReleaseSymlink(t)
  t.has(pinnedRelease({ handler: `${root}/h.js`, chdir: symlinkPath }), {
    directory: real,
    chdir: real,
    symlinkPath,
  })
})

test('pinRelease: in a command line, only the path of the script is resolved', async (t) => {
  const { root, link, real } = createReleaseSymlink(t)
  const script = `'${real.replace("'", "'\\''")}/kid.py'`
  const commands: [string | string[], (string | string[])?][] = [
    [`python3 -u ${link}/kid.py`, `python3 -u ${script}`],
    [`python3 "${link}/kid.py" $X`, `python3 ${script} $X`],
    ['python3 current/kid.py', `python3 ${script}`],
    [
      ['python3', `${link}/kid.py`],
      ['python3', `${real}/kid.py`],
    ],
    [`cat ${link}/feed.xml`],
    [`echo "run ${link}/kid.py"`],
    ['cd /srv && python3 current/kid.py'],
    ['/bin/sh /proc/self/exe'],
  ]
  for (const [kid, command = kid] of commands) {
    t.same(pinnedRelease({ kid, chdir: root }).serves, { kind: 'kid', command })
  }
})

test('pinNodeOptions: only preloads behind a symlink change', async (t) => {
  const { root, link, real } = createReleaseSymlink(t)
  const { pinPath } = new PinnedPaths()
  const otherFlags = '--title="a b"  -r tracer --import file://elsewhere/x'
  t.equal(pinNodeOptions(otherFlags, root, pinPath), otherFlags)
  t.equal(
    pinNodeOptions(`--no-warnings -r ./current/s.js --import=file://${link}/s.js?a`, root, pinPath),
    `--no-warnings -r "${real}/s.js" --import "file://${real.replace(' ', '%20')}/s.js?a"`,
  )
})

test('PinnedPaths: remembers resolved paths, and detects a moved symlink and a deleted target', async (t) => {
  const { root, link, real } = createReleaseSymlink(t)
  const paths = new PinnedPaths()
  const observe = () => [paths.hasMovedSymlink(), paths.hasDeletedTarget()]
  t.equal(paths.pinPath(`${root}/plain.js`), `${root}/plain.js`)
  t.strictSame(observe(), [false, false])
  // The second is an entry file without its extension.
  for (const name of ['s.js', 'kid']) t.equal(paths.pinPath(`${link}/${name}`), `${real}/${name}`)
  t.strictSame(observe(), [false, false])
  rmSync(link)
  symlinkSync(root, link)
  t.equal(paths.pinPath(`${link}/s.js`), `${real}/s.js`)
  t.strictSame(observe(), [true, false])
  rmSync(`${real}/s.js`)
  t.strictSame(observe(), [true, true])
})

test('pinRelease: pins an executable without an extension, but no directory', async (t) => {
  const { root, link, real } = createReleaseSymlink(t)
  writeFileSync(`${real}/run`, '', { mode: 0o755 })
  const { serves } = pinnedRelease({ kid: ['current/run', 'current/node_modules'], chdir: root })
  t.has(serves, { command: [`${real}/run`, 'current/node_modules'] })
  t.has(pinnedRelease({ kid: ['run', 's.js'], chdir: link }).serves, { command: ['run', 's.js'] })
  t.match(pinnedRelease({ kid: `cd / && ${link}/run` }).serves, { command: /s 1\/run'$/ })
})

test('pinRelease: pins the preloads of NODE_OPTIONS when the release is created', async (t) => {
  const { root, link } = createReleaseSymlink(t)
  const env = { NODE_OPTIONS: `-r ${link}/s.js` }
  const { pinnedPaths } = pinnedRelease({ handler: `${root}/h.js`, env })
  rmSync(link)
  symlinkSync(root, link)
  t.ok(pinnedPaths.hasMovedSymlink())
})

test('pinNodeOptions: leaves other flags, and paths without a symlink, as they were written', async (t) => {
  const { root, real } = createReleaseSymlink(t)
  const { pinPath } = new PinnedPaths()
  const flags =
    '-r ./a.js  --import ./a.js --title ./current/s.js -r current/s.js --import current/s.js'
  t.equal(pinNodeOptions(flags, root, pinPath), flags)
  t.equal(pinNodeOptions('--env-file=current/.env', root, pinPath), `--env-file "${real}/.env"`)
})
