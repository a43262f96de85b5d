/**
 * Tests that preloads are removed from the parent's NODE_OPTIONS, and that the rest stays
 * unchanged.
 */

import { test } from 'tap'
import { parentNodeOptions } from '../../../src/cli/node-options.js'

test('NODE_OPTIONS of the parent: only flags that load code or open a debugger are removed', async (t) => {
  for (const [input, expected] of [
    ['--require ./tracer.js', ''],
    [
      '--no-warnings  -r "/a \\"b/t.js" --max-old-space-size=99',
      '--no-warnings --max-old-space-size=99',
    ],
    ['--import=otel/register --title="a b"', '--title="a b"'],
    [
      '--inspect --inspect-port=0 --experimental-loader file:///l.mjs --no-warnings',
      '--no-warnings',
    ],
    [
      '--require="/y/.pnp.cjs" --import t --experimental-loader file:///y/.pnp.loader.mjs',
      '--require="/y/.pnp.cjs" --experimental-loader file:///y/.pnp.loader.mjs',
    ],
    ['--import tsx -r t', '--import tsx'],
    ['', undefined],
    ['--no-warnings --max-old-space-size=99', undefined],
    ['--require "/a b/.pnp.cjs"', undefined],
    ['--import=file:///a/node_modules/tsx/dist/loader.mjs', undefined],
  ] as const) {
    t.equal(parentNodeOptions(input), expected, input)
  }
})
