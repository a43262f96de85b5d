/**
 * Each system call that the launcher's seccomp filter denies, and that ordinary programs are
 * unaffected.
 */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { getSystemErrorName } from 'node:util'
import { type Test, test } from 'tap'
import { canRun, isLinux, launch, unknownUser } from './launching.js'

const source = fileURLToPath(
  new URL('../../support/fixtures/programs/tries-calls.c', import.meta.url),
)
const identity = { ...unknownUser, differsFromParent: false }

const skip =
  (!(isLinux && ['x64', 'arm64'].includes(process.arch)) && 'needs Linux on x64 or arm64') ||
  (!canRun('cc', '--version') && 'needs cc')

/** Parses the fixture's result for each call. */
function parseResults(text: string): Record<string, string> {
  const rows = text.trim().split('\n')
  return Object.fromEntries(
    rows.map((row) => {
      const [name = '', errno] = row.split(': ')
      return [name, errno === '0' ? 'done' : getSystemErrorName(-Number(errno))]
    }),
  )
}

function build(t: Test): string {
  const program = join(t.testdir({}), 'tries-calls')
  execFileSync('cc', ['-pthread', '-o', program, source])
  return program
}

const deniedCalls = {
  ptrace: 'EPERM',
  'clone CLONE_PARENT': 'EPERM',
  // libc falls back to clone only after this errno.
  clone3: 'ENOSYS',
  io_uring_setup: 'EPERM',
  TIOCSTI: 'EPERM',
  'TIOCSTI and more bits': 'EPERM',
  TIOCLINUX: 'EPERM',
  keyctl: 'EPERM',
  add_key: 'EPERM',
  request_key: 'EPERM',
  SO_BINDTODEVICE: 'EPERM',
  SO_BINDTOIFINDEX: 'EPERM',
  SO_ATTACH_FILTER: 'EPERM',
  SO_ATTACH_BPF: 'EPERM',
  SO_LOCK_FILTER: 'EPERM',
  SO_ATTACH_REUSEPORT_CBPF: 'EPERM',
  SO_ATTACH_REUSEPORT_EBPF: 'EPERM',
  IP_MINTTL: 'EPERM',
  IPV6_MINHOPCOUNT: 'EPERM',
  TCP_MD5SIG: 'EPERM',
  TCP_MD5SIG_EXT: 'EPERM',
  TCP_AO_ADD_KEY: 'EPERM',
  TCP_AO_INFO: 'EPERM',
  'getpid of 32-bit programs': 'ENOSYS',
}

const allowedCalls = {
  'a thread': 'done',
  'a program': 'done',
  SO_KEEPALIVE: 'done',
  TCP_NODELAY: 'done',
  FIONBIO: 'done',
}

test('seccomp: denies the listed calls and allows ordinary ones', { skip }, async (t) => {
  const program = build(t)
  const { out } = launch({ identity, seccomp: true }, [program])
  t.strictSame(parseResults(out), { ...deniedCalls, ...allowedCalls })
  const { signal } = launch({ identity, seccomp: true }, [program, 'traceme'])
  t.equal(signal, 'SIGSYS', 'PTRACE_TRACEME kills the process')
})

/** Denies seccomp(2), as a systemd filter may. With -D, the launcher stays our direct child. */
const denySeccompCall = ['strace', '-D', '-f', '-qq', '-o', '/dev/null']
denySeccompCall.push('-e', 'inject=seccomp:error=EPERM', '--')
test('seccomp: falls back to prctl if the seccomp call is denied', {
  skip: skip || (!canRun(...denySeccompCall, 'true') && 'needs strace'),
}, async (t) => {
  const command = ['grep', '^Seccomp:', '/proc/self/status']
  t.equal(
    launch({ identity, seccomp: true }, command, { by: denySeccompCall }).out,
    'Seccomp:\t2\n',
  )
})

const isFiltered = isLinux && !/^Seccomp:\t0$/m.test(readFileSync('/proc/self/status', 'utf8'))
test('seccomp off: none of these calls is denied', {
  skip: skip || (isFiltered && 'needs an environment without a seccomp filter'),
}, async (t) => {
  const results = parseResults(launch({ identity, seccomp: false }, [build(t)]).out)
  t.match(results, allowedCalls)
  t.notOk(Object.values(results).includes('EPERM'), 'every denial above comes from our filter', {
    found: results,
  })
})
