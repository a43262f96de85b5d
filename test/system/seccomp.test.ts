/** The calls that the launcher refuses to kids: each of them, and that honest programs do not notice. */

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { getSystemErrorName } from 'node:util'
import { type Test, test } from 'tap'
import { can, isLinux, launch, somebody } from './launching.js'

const source = fileURLToPath(new URL('../fixtures/programs/tries-calls.c', import.meta.url))
const identity = { ...somebody, changes: false }

const skip =
  (!(isLinux && ['x64', 'arm64'].includes(process.arch)) && 'needs Linux on x64 or arm64') ||
  (!can('cc', '--version') && 'needs cc')

/** What the program says of each call, by its name. */
function outcomes(text: string): Record<string, string> {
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

const refused = {
  ptrace: 'EPERM',
  'clone CLONE_PARENT': 'EPERM',
  // The C library takes the old call after this error, and after no other.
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

const allowed = {
  'a thread': 'done',
  'a program': 'done',
  SO_KEEPALIVE: 'done',
  TCP_NODELAY: 'done',
  FIONBIO: 'done',
}

test('a kid is refused what no kid needs, and nothing else', { skip }, async (t) => {
  const program = build(t)
  const { out } = launch({ identity, seccomp: true }, [program])
  t.strictSame(outcomes(out), { ...refused, ...allowed })
  const { signal } = launch({ identity, seccomp: true }, [program, 'traceme'])
  t.equal(signal, 'SIGSYS', 'one that wants its parent to trace it is killed')
})

/** As a filter of systemd may do. With -D the tracer gets out of the way, and the launcher is our own. */
const refusing = ['strace', '-D', '-f', '-qq', '-o', '/dev/null']
refusing.push('-e', 'inject=seccomp:error=EPERM', '--')
test('also where another filter refuses the usual call for it', {
  skip: skip || (!can(...refusing, 'true') && 'needs strace'),
}, async (t) => {
  const look = ['grep', '^Seccomp:', '/proc/self/status']
  t.equal(launch({ identity, seccomp: true }, look, { by: refusing }).out, 'Seccomp:\t2\n')
})

const isFiltered = isLinux && !/^Seccomp:\t0$/m.test(readFileSync('/proc/self/status', 'utf8'))
test('without that, no call is refused so', {
  skip: skip || (isFiltered && 'needs a place where no calls are refused anyway'),
}, async (t) => {
  const found = outcomes(launch({ identity, seccomp: false }, [build(t)]).out)
  t.match(found, allowed)
  t.notOk(Object.values(found).includes('EPERM'), 'each refusal above is our own', { found })
})
