/** What the Node.js of a parent is started with, and that the parent gets the original back. */

import { test } from 'tap'
import { hidePreloads, restorePreloads } from '../../../src/cli/parent-preloads.js'

const files = {
  traced: 'NODE_OPTIONS="--import tsx -r ./tracer.cjs"',
  windows: '\ufeffA=1\r\nNODE_OPTIONS=--import=otel\r\n',
  plain: 'NODE_OPTIONS=--no-warnings',
  other: 'A=1',
  binary: 'NODE_OPTIONS=-r a\0b',
}

test('hidePreloads: leaves a start alone if Node.js would preload nothing', async (t) => {
  const cwd = t.testdir(files)
  for (const [line, env = {}] of [
    ['cli.js server.js --config-file a'],
    ['cli.js --env-file=plain --env-file other --env-file-if-exists=missing --env-file=.'],
    ['cli.js --env-file=traced --env-file=plain'],
    ['cli.js --env-file=binary --env-file'],
    ['-- cli.js --env-file=traced'],
    ['cli.js --env-file=traced', { NODE_OPTIONS: '' }],
  ] as const) {
    const start = { args: line.split(' '), env }
    t.equal(hidePreloads(start, cwd), start, line)
  }
})

test('hidePreloads: only loaders reach Node.js, and restorePreloads undoes it', async (t) => {
  const cwd = t.testdir(files)
  for (const [line, parentOptions, env = {}] of [
    ['cli.js server.js', '--no-warnings', { NODE_OPTIONS: '-r a --no-warnings' }],
    ['cli.js --env-file=traced --env-file=other server.js', '--import tsx'],
    ['cli.js server.js --env-file-if-exists windows', ''],
    ['cli.js --experimental-default-config-file --env-file=plain server.js', '--no-warnings'],
    ['-- cli.js --node-args=-r server.js --experimental-config-file a.json', ''],
  ] as const) {
    const hidden = hidePreloads({ args: line.split(' '), env }, cwd)
    t.equal(hidden.env.NODE_OPTIONS, parentOptions, line)
    t.equal(hidden.args.lastIndexOf('--'), 0)
    t.notMatch(hidden.args.join(' '), / --experimental/)
    const parent = { argv: ['node', ...hidden.args.slice(1)], env: { ...hidden.env } }
    t.equal(restorePreloads(parent), true)
    t.strictSame(parent, { argv: ['node', ...line.replace(/^-- /, '').split(' ')], env })
    t.equal(restorePreloads(parent), false)
  }
})
