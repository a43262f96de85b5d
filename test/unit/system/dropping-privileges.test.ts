/** A program of another user inherits none of root's capabilities, keys or OOM protection. */

import { test } from 'tap'
import { canRun, isLinux, launch, skipUnlessRoot, unknownUser } from './launching.js'

const skipUnlessCanRun = (...command: readonly string[]) =>
  (!isLinux && 'needs Linux') ||
  skipUnlessRoot ||
  (!canRun(...command) && `this host denies the setup with ${command[0]}`)

test('dropping privileges: clears every capability set', {
  skip: skipUnlessCanRun('setpriv', '--inh-caps', '+chown', 'true'),
}, async (t) => {
  const command = ['grep', '^Cap', '/proc/self/status']
  const wrapperCommand = ['setpriv', '--inh-caps', '+chown']
  const { out } = launch({ identity: unknownUser }, command, { by: wrapperCommand })
  t.strictSame(
    out.trim().split('\n'),
    ['Inh', 'Prm', 'Eff', 'Bnd', 'Amb'].map((set) => `Cap${set}:\t${'0'.repeat(16)}`),
  )
})

/** The system call numbers of `keyctl` and `add_key`. */
const [keyctl, addKey] = process.arch === 'arm64' ? [219, 217] : [250, 248]

/** Adds a key to a new session keyring, then execs its arguments. */
const withKey = [
  'perl',
  '-e',
  `my ($name, $kind, $key, $value) = ("", "user", "preforkd-test", "secret");
   syscall(${keyctl}, 1, 0) > 0 or die $!;
   syscall(${addKey}, $kind, $key, $value, 6, -3) > 0 or die $!;
   exec @ARGV`,
]

test("dropping privileges: root's session keyring is not inherited", {
  skip: skipUnlessCanRun(...withKey, 'true'),
}, async (t) => {
  // /proc/keys lists the keys that the reader owns or has in its session.
  const command = ['sh', '-c', 'grep -c preforkd-test /proc/keys']
  const kept = launch({}, command, { by: withKey }).out
  // Keys from an earlier run may linger briefly.
  t.ok(Number(kept) >= 1, 'the same user keeps them', { kept })
  t.match(launch({ identity: unknownUser }, command, { by: withKey }), { out: '0\n' })
})

test("dropping privileges: root's OOM protection is not inherited", {
  skip: skipUnlessCanRun('choom', '-n', '-500', '--', 'true'),
}, async (t) => {
  const command = ['cat', '/proc/self/oom_score_adj']
  for (const [inherited, expected] of [
    ['-500', '0\n'],
    ['300', '300\n'],
  ] as const) {
    const wrapperCommand = ['choom', '-n', inherited, '--']
    t.equal(launch({ identity: unknownUser }, command, { by: wrapperCommand }).out, expected)
    t.equal(
      launch({}, command, { by: wrapperCommand }).out,
      `${inherited}\n`,
      'the same user keeps it',
    )
  }
})
