/** Tests parsing Node.js flags, and which of them kids cannot use. */

import { test } from 'tap'
import { parseNodeFlags, unsupportedFlagReason } from '../../../src/options/node-flags.js'

test('Node.js flags: a value follows an = or is the next argument', async (t) => {
  t.strictSame(
    parseNodeFlags([
      '--import',
      './a.mjs',
      '-r',
      'b',
      '--max_old_space_size=9',
      '--no-warnings',
      '-pe',
      '1=1',
    ]),
    [
      { name: '--import', value: './a.mjs', originalArgs: ['--import', './a.mjs'] },
      { name: '-r', value: 'b', originalArgs: ['-r', 'b'] },
      { name: '--max-old-space-size', value: '9', originalArgs: ['--max_old_space_size=9'] },
      { name: '--no-warnings', value: undefined, originalArgs: ['--no-warnings'] },
      { name: '-pe', value: '1=1', originalArgs: ['-pe', '1=1'] },
    ],
  )
  t.strictSame(parseNodeFlags(['--import=data:text/javascript,a=1\n2']), [
    {
      name: '--import',
      value: 'data:text/javascript,a=1\n2',
      originalArgs: ['--import=data:text/javascript,a=1\n2'],
    },
  ])
  t.strictSame(parseNodeFlags([]), [])
})

test('Node.js flags: those that would not run the app, or would share a debugger port, are refused', async (t) => {
  const isSupported = (word: string) =>
    parseNodeFlags([word]).every((flag) => unsupportedFlagReason(flag) === undefined)
  for (const flag of [
    '--inspect',
    '--inspect=9229',
    '--inspect-brk',
    '--inspect_brk',
    '--inspect-port=1',
    '--inspect-wait',
    '--inspect-publish-uid=http',
    '--debug-port=1',
    '--watch',
    '-i',
    '--watch-path=.',
    '--watch-preserve-output',
    '--eval',
    '-e',
    '--print',
    '-p',
    '-pe',
    '-c',
    '--check',
    '--interactive',
    '--test',
    '--test-reporter=tap',
    '--test-only',
    '--input-type=module',
    '--run',
    '--build-snapshot',
    '--snapshot-blob=a',
    '--version',
    '--help',
    '-h',
    '-v',
    '--',
    '-',
  ])
    t.notOk(isSupported(flag), flag)
  for (const flag of [
    '--import',
    '--require',
    '-r',
    '-C',
    '--conditions',
    '--max-http-header-size=1',
    '--max-old-space-size=1',
    '--enable-source-maps',
    '--experimental-loader',
    '--loader',
    '--cpu-prof',
    '--heap-prof',
    '--title=a',
    '--no-warnings',
    '--stack-trace-limit=1',
    '--check-headers',
    '--experimental-vm-modules',
    '--trace-warnings',
    '--node-snapshot',
  ])
    t.ok(isSupported(flag), flag)
})
