/** The launcher without a server: what it sets up for a program, and its errors. */

import { spawnSync } from 'node:child_process'
import fs, { closeSync, copyFileSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import {
  type LaunchSpec,
  launchArguments,
  splitCommand,
} from '../../../src/system/processes/launcher.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { replaceProperties } from '../../support/harness/replace.js'
import { throwsErrno } from './fakes.js'
import { canRun, isLinux, launch, launcher, skipUnlessRoot, unknownUser } from './launching.js'

/**
 * Prints a shell's descriptors. `test -e` drops that of the directory listing, which is closed by
 * then.
 */
const listFdsScript = 'for fd in /dev/fd/*; do test -e "$fd" && basename "$fd"; done'
const listDescriptors = ['sh', '-c', listFdsScript]

test('launcher: passes arguments, output and exit code through unchanged', async (t) => {
  const args = ['-n', '--', '', 'a b', '$HOME', "it's"]
  const script = 'printf "<%s>" "$@"; echo err >&2; exit 7'
  const { code, out, said } = launch({}, ['sh', '-c', script, 'sh', ...args])
  t.strictSame([code, out, said], [7, args.map((each) => `<${each}>`).join(''), 'err\n'])
})

/** Stray descriptors that a careless parent has left open. */
const strayFds = Array.from({ length: 1001 }, (_, fd): 'ignore' | 'pipe' | number => {
  if ([3, 4, 5, 20, 251, 1000].includes(fd)) return 0
  // Entries set to 'ignore' are closed in the new process.
  return fd === 1 || fd === 2 ? 'pipe' : 'ignore'
})

test('launcher: closes all descriptors beyond the requested ones', async (t) => {
  const { out } = launch({ keptDescriptorCount: 5 }, listDescriptors, { stdio: strayFds })
  t.equal(out, '0\n1\n2\n3\n4\n')
})

// With -D, strace runs as a grandchild, so the launcher stays our direct child.
const oldKernel = ['strace', '-D', '-f', '-qq', '-o', '/dev/null']
oldKernel.push('-e', 'inject=close_range:error=ENOSYS', '--')
test('launcher: closes descriptors on a kernel without close_range', {
  skip: !isLinux ? 'needs Linux' : canRun(...oldKernel, 'true') ? false : 'needs strace',
}, async (t) => {
  const { out } = launch({ keptDescriptorCount: 5 }, listDescriptors, {
    stdio: strayFds,
    by: oldKernel,
  })
  t.equal(out, '0\n1\n2\n3\n4\n')
})

// Only the raw system call, rt_sigaction, can change these signals. SIG_IGN is 1.
const ignoreReservedSignals = `
  my $action = pack('Q4', 1);
  syscall(${process.arch === 'x64' ? 13 : 134}, $_, $action, 0, 8) == 0 or die for 32, 33;
  exec @ARGV`
const ignoringSignals = ['perl', '-e', ignoreReservedSignals, '--']
test("launcher: resets signals 32 and 33, which glibc's posix_spawn leaves ignored", {
  skip: !isLinux ? 'needs Linux' : canRun(...ignoringSignals, 'true') ? false : 'needs perl',
}, async (t) => {
  const { out } = launch({}, ['grep', 'SigIgn', '/proc/self/status'], { by: ignoringSignals })
  t.match(out, /^SigIgn:\s+0+\n$/)
})

test("launcher: sets LISTEN_PID to the program's pid, and keeps the other variables", async (t) => {
  const env = { PATH: process.env.PATH, A: 'b' }
  const command = ['sh', '-c', 'test "$LISTEN_PID" = $$ && echo mine; echo "$A"']
  const withListenFds = { ...env, LISTEN_FDS: '1', LISTEN_PID: '1' }
  t.equal(launch({}, command, { env: withListenFds }).out, 'mine\nb\n')
  t.equal(launch({}, command, { env }).out, 'b\n', 'LISTEN_PID is not set without LISTEN_FDS')
})

test("launcher: is not affected by the program's variables", {
  skip: !isLinux && 'needs Linux',
}, async (t) => {
  // glibc's loader prints one warning for each program that starts with this variable.
  const env = { PATH: process.env.PATH, LD_PRELOAD: '/no-such.so' }
  const { said } = launch({}, ['true'], { env })
  const expected = spawnSync('true', [], { env, encoding: 'utf8' }).stderr
  t.equal(said, expected)
})

test('launcher: runs a program from a descriptor, even after it is unlinked', {
  skip: !isLinux && 'needs Linux',
}, async (t) => {
  const file = join(t.testdir(), 'program')
  copyFileSync('/bin/echo', file)
  const fd = openSync(file, 'r')
  rmSync(file)
  const stdio = ['ignore', 'pipe', 'pipe', 0, fd] as const
  t.match(
    launch({ keptDescriptorCount: 4, isExecutableOpen: true }, ['gone', 'a', 'b'], {
      stdio: [...stdio],
    }),
    {
      code: 0,
      out: 'a b\n',
      said: '',
    },
  )
  closeSync(fd)
})

test('launcher: applies umask and chdir only if they are given', async (t) => {
  const command = ['sh', '-c', 'umask; pwd -P']
  t.equal(launch({ umask: 0o27, chdir: '/usr' }, command).out, '0027\n/usr\n')
  t.equal(launch({ umask: 0 }, command, { cwd: '/' }).out, '0000\n/\n')
})

test('launcher: switches the user and groups', { skip: skipUnlessRoot }, async (t) => {
  const { out } = launch({ identity: unknownUser }, ['sh', '-c', 'id -u; id -g; id -G'])
  t.equal(out, '12345\n23456\n23456 34567\n')
})

test('launcher: changes directory as the new user', { skip: skipUnlessRoot }, async (t) => {
  const directory = shortTempDirectory(t)
  const { code, said } = launch({ chdir: directory, identity: unknownUser }, ['true'])
  t.equal(code, 126)
  t.equal(said, `preforkd kid: cannot enter the directory ${directory}: Permission denied\n`)
})

test('launcher: names a file that the user cannot read', { skip: skipUnlessRoot }, async (t) => {
  const directory = shortTempDirectory(t)
  const file = join(directory, 'file')
  writeFileSync(file, '')
  const missingPathResult = launch({ filesToRead: ['/', '/no-such-file'], identity: unknownUser }, [
    'true',
  ])
  t.match(
    missingPathResult,
    { code: 0, said: '' },
    'a missing file is left for the program to report',
  )
  const { code, said } = launch({ filesToRead: ['/', file], identity: unknownUser }, ['true'])
  t.equal(code, 126)
  t.match(
    said,
    `preforkd kid: user 12345 cannot read ${file}; make the file and its directories accessible to `,
  )
})

test('launcher: sets no_new_privs even if the user does not change', {
  skip: !isLinux,
}, async (t) => {
  const command = ['grep', 'NoNewPrivs', '/proc/self/status']
  t.match(launch({ identity: { ...unknownUser, differsFromParent: false } }, command).out, /\t1\n/)
  t.match(launch({}, command).out, /\t0\n/)
})

test('launcher: on failure, prints one line and starts nothing', async (t) => {
  const directory = shortTempDirectory(t)
  const file = join(directory, 'file')
  writeFileSync(file, '', { mode: 0o644 })
  for (const [overrides, program, code, expectedError] of [
    [{}, ['no-such-program'], 127, 'cannot execute no-such-program: No such file or directory'],
    [{}, [file], 126, `cannot execute ${file}: Permission denied`],
    [{ chdir: file }, ['true'], 126, `cannot enter the directory ${file}: Not a directory`],
  ] as const) {
    // Use a plain PATH, because a directory that only root can search would change the error to
    // EACCES.
    t.match(launch(overrides, program, { env: { PATH: '/usr/bin:/bin' } }), {
      code,
      out: '',
      said: `preforkd kid: ${expectedError}\n`,
    })
  }
})

test('launcher: exits if its parent is not the expected one', async (t) => {
  const args = ['-p', '999999999', '-k', '3', '--', 'echo', 'started']
  const { status, stdout, stderr } = spawnSync(launcher, args, { encoding: 'utf8' })
  t.equal(status, 126)
  t.equal(stdout, '')
  t.equal(stderr, 'preforkd kid: cannot be launched: its parent 999999999 has exited\n')
})

const newPids = ['unshare', '--pid', '--fork', '--kill-child']
test('launcher: accepts pid 1 of a container as its parent', {
  skip: canRun(...newPids, 'true') ? false : 'needs unshare',
}, async (t) => {
  const command = `env :LISTEN_FDS=1 :PATH="$PATH" "$0" -p 1 -k 3 -- sh -c 'echo $LISTEN_PID $$'; echo $?`
  const args = [...newPids.slice(1), 'sh', '-c', command, launcher]
  const { stdout } = spawnSync('unshare', args, { encoding: 'utf8' })
  t.equal(stdout, '2 2\n0\n')
})

test('launcher: rejects arguments that could leave the program as root', async (t) => {
  const remainingArgs = ['-p', String(process.pid), '-k', '3', '--', 'echo', 'started']
  for (const args of [
    ['-u', '0', '-g', '1', '-G', '1'],
    ['-u', '4294967295', '-g', '1', '-G', '1'],
    ['-u', '18446744073709551615', '-g', '1', '-G', '1'],
    ['-u', '-1', '-g', '1', '-G', '1'],
    ['-u', '1', '-g', '4294967295', '-G', '1'],
    ['-u', '1', '-g', '1', '-G', '1,4294967295'],
    ['-u', '1', '-g', '1', '-G', '1,x'],
    ['-u', '1', '-g', '1'],
    ['-u', '1', '-G', '1'],
    ['-g', '1', '-G', '1'],
    ['-u', '', '-g', '1', '-G', '1'],
    ['-u', '1 ', '-g', '1', '-G', '1'],
    ['-m', '1000'],
    ['-m', '9'],
    ['-k', '2'],
    ['-x'],
  ]) {
    // The last occurrence of a flag wins, so put the invalid one last.
    const line = [...remainingArgs.slice(0, 4), ...args, ...remainingArgs.slice(4)]
    const { status, stdout, stderr } = spawnSync(launcher, line, { encoding: 'utf8' })
    t.match({ status, stdout }, { status: 126, stdout: '' }, args.join(' '))
    t.match(stderr, /^\S.*\n$/, 'one line')
  }
})

// Capabilities that a container may drop, and securebits that root may set.
for (const [title, by, expectedError] of [
  [
    'launcher: starts nothing without CAP_SETGID',
    ['setpriv', '--bounding-set', '-setgid', '--inh-caps', '-setgid'],
    'cannot set the supplementary groups: Operation not permitted',
  ],
  [
    'launcher: starts nothing without CAP_SETUID',
    ['setpriv', '--bounding-set', '-setuid', '--inh-caps', '-setuid'],
    'cannot set the user: Operation not permitted',
  ],
  [
    "launcher: starts nothing if root's capabilities survive the change of user",
    ['setpriv', '--securebits', '+no_setuid_fixup'],
    'cannot drop root permanently: it can be regained; check the capabilities and securebits',
  ],
] as const) {
  const skip =
    skipUnlessRoot || (canRun(...by, 'true') ? false : 'this host denies the setup with setpriv')
  test(title, { skip }, async (t) => {
    const { code, out, said } = launch({ identity: unknownUser }, ['echo', 'started'], { by })
    t.equal(said, `preforkd kid: ${expectedError}\n`)
    t.equal(out, '')
    t.equal(code, 126)
  })
}

test('splitCommand: a line runs as in a shell, and a single program replaces the shell', async (t) => {
  const runLine = (line: string) => {
    const [program, args] = splitCommand(line)
    return launch({}, [program, ...args]).out.trimEnd()
  }
  t.equal(runLine('echo one; echo two'), 'one\ntwo')
  t.equal(runLine('cd / && pwd'), '/')
  for (const line of ["perl -e 'a; b'", 'serve "a & \\" b" 2>&1', 'find . -exec true \\;']) {
    t.strictSame(splitCommand(line), ['/bin/sh', ['-c', `exec ${line}`]])
  }
  // The line may start with exec or with variable assignments.
  for (const prefix of ['', 'exec ', 'A=1 ', ' exec A="1 2" B= ']) {
    const value = /A="?([\d ]+)\b/.exec(prefix)?.[1] ?? ''
    t.equal(runLine(`${prefix}sh -c 'echo "$PPID<$A>"'`), `${process.pid}<${value}>`, prefix)
  }
  for (const line of [
    '(echo one)',
    'X="1 2" A=$X printenv A',
    'A=~root/x printenv A',
    'A=1 exec printenv A',
    'A=$(echo 1) printenv A',
    'A=`echo 1` printenv A',
    'A="$(echo "1 2")" printenv A',
  ]) {
    t.equal(runLine(line), launch({}, ['/bin/sh', '-c', line]).out.trimEnd(), line)
  }
})

test('launchArguments: passes seccomp only with an identity, and read checks only for another user', async (t) => {
  const base = {
    keptDescriptorCount: 3,
    umask: undefined,
    chdir: undefined,
    filesToRead: ['/a', '/b'],
  }
  const sameUser = { ...unknownUser, differsFromParent: false }
  const cases: [Pick<LaunchSpec, 'identity' | 'seccomp'>, string][] = [
    [{ identity: undefined, seccomp: true }, ''],
    [{ identity: sameUser }, ' -n'],
    [{ identity: sameUser, seccomp: true }, ' -n -s'],
    [{ identity: unknownUser }, ' -n -u 12345 -g 23456 -G 23456,34567 -r /a -r /b'],
  ]
  for (const [spec, flags] of cases) {
    const line = launchArguments({ ...base, ...spec }, 'cat', ['-n']).join(' ')
    t.equal(line, `-p ${process.pid} -k 3${flags} -- cat -n`)
  }
})

test('findLauncher: distinguishes a lost execute bit from a noexec mount', async (t) => {
  // This process has found its launcher already, so use another copy of the module.
  const url = new URL('../../../.tap/src/system/processes/launcher.js', import.meta.url)
  const { findLauncher } = await import(url.href)
  for (const [mode, remedy] of [
    [0o644, `it is not executable: chmod +x ${launcher}`],
    [0o755, 'its file system is mounted with noexec'],
  ] as const) {
    const restore = replaceProperties(t, fs, {
      accessSync: throwsErrno('EACCES'),
      statSync: () => ({ mode }),
    })
    t.throws(findLauncher, { code: 'EACCES', message: `${launcher}: ${remedy}` })
    restore()
  }
})
