/** Tests a kid's command line, also if the parent cannot keep its files open, as with Yarn PnP. */

import { test } from 'tap'
import { parseOptions } from '../../../../src/options/parse.js'
import type { PreforkerOptions } from '../../../../src/options/registry.js'
import { buildKidCommand } from '../../../../src/parent/kids/spawn/kid-command.js'
import { pinRelease } from '../../../../src/parent/kids/spawn/release.js'
import {
  checkServerCommand,
  expandSocketPlaceholders,
  hasSocketPlaceholder,
} from '../../../../src/parent/kids/spawn/server-command.js'
import type { Listener } from '../../../../src/system/sockets/listeners.js'

test('kid command line: a handler runs in the kid bundle, and an app runs with it as a preload', async (t) => {
  const kidNumbers = { number: 1, index: 0, generation: 1 }
  for (const [options, end] of [
    [{ handler: '/h.js' }, /\/kid\/main\.js$/],
    [{ app: '/s.js' }, /--import data:\S+%2Fkid%2Fapp\.js\S+ \/s\.js$/],
  ] as const) {
    const release = pinRelease(parseOptions(options))
    const kid = {
      options: release.options,
      release,
      listeners: [],
      identifiers: kidNumbers,
      files: [],
    }
    t.match(buildKidCommand(kid, [], undefined).args.join(' '), end)
  }
})

const listeners = [{ name: 'web' }, { name: 'Admin' }] as Listener[]

function commandFor(options: PreforkerOptions, fd?: number) {
  const release = pinRelease(parseOptions(options))
  const identifiers = { number: 1, index: 0, generation: 1 }
  return buildKidCommand(
    { options: release.options, release, listeners, identifiers, files: [] },
    [],
    fd,
  )
}

test('kid command line: lists the files that the kid must be able to read', async (t) => {
  const byPath = commandFor({ handler: '/h.js' })
  const bundle = byPath.args.at(-1)
  t.strictSame(byPath.filesToRead, [bundle, '/h.js'])
  t.strictSame(commandFor({ program: 'cat' }).filesToRead, [bundle])
  t.strictSame(commandFor({ app: '/s.js' }).filesToRead, [
    bundle?.replace(/main\.js$/, 'app.js'),
    '/s.js',
  ])
  const byFd = commandFor({ handler: '/h.js' }, 7)
  t.strictSame(byFd.filesToRead, ['/proc/self/fd/8', '/h.js'])
  t.strictSame(byFd.args.slice(-3), ['--preserve-symlinks-main', '/proc/self/fd/7', bundle])
})

test('server command: listener names become fd numbers, in both notations and any case', async (t) => {
  const command = ['serve', '$(preforkd.sockets.WEB)', 'fd://((PREFORKD.sockets.admin))']
  t.strictSame(commandFor({ server: command }).args, ['3', 'fd://4'])
  t.strictSame(commandFor({ kid: command }).args, command.slice(1), 'but not for a kid')
  t.equal(expandSocketPlaceholders(command.join(' '), listeners), 'serve 3 fd://4')
  t.strictSame([command, command.join(' '), 'serve'].map(hasSocketPlaceholder), [true, true, false])
})

test('server command: an unknown listener name is refused, with the known ones', async (t) => {
  const command = 'serve $(preforkd.sockets.api)'
  t.throws(
    () => checkServerCommand(parseOptions({ server: command }), listeners),
    /refers to \$\(preforkd.sockets.api\), but the listeners are named web, Admin:/,
  )
  t.doesNotThrow(() => checkServerCommand(parseOptions({ kid: command }), listeners))
})
