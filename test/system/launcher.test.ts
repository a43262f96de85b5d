/** The launcher itself, without a server: what it gives a program, in which order, and what it says when it cannot. */

import { spawnSync } from 'node:child_process'
import { closeSync, copyFileSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { wordsOf } from '../../src/system/processes/launcher.js'
import { shortDirectory } from '../harness/places.js'
import { can, isLinux, launch, launcher, notAsRoot, somebody } from './launching.js'

/** Prints a shell's own descriptors; that of the directory is not open any more when it is asked for. */
const script = 'for fd in /dev/fd/*; do test -e "$fd" && basename "$fd"; done'
const listDescriptors = ['sh', '-c', script]

test('a program gets its arguments as they are, and its exit code and output are passed on', async (t) => {
  const args = ['-n', '--', '', 'a b', '$HOME', "it's"]
  const script = 'printf "<%s>" "$@"; echo err >&2; exit 7'
  const { code, out, said } = launch({}, ['sh', '-c', script, 'sh', ...args])
  t.strictSame([code, out, said], [7, args.map((each) => `<${each}>`).join(''), 'err\n'])
})

/** Descriptors from 3 on that a careless parent has open. */
const strays = Array.from({ length: 1001 }, (_, fd): 'ignore' | 'pipe' | number => {
  if ([3, 4, 5, 20, 251, 1000].includes(fd)) return 0
  // What is passed over is closed in the new process.
  return fd === 1 || fd === 2 ? 'pipe' : 'ignore'
})

test('all descriptors are closed but those meant', async (t) => {
  const { out } = launch({ descriptors: 5 }, listDescriptors, { stdio: strays })
  t.equal(out, '0\n1\n2\n3\n4\n')
})

// With -D the tracer gets out of the way, and the launcher is our own.
const oldKernel = ['strace', '-D', '-f', '-qq', '-o', '/dev/null']
oldKernel.push('-e', 'inject=close_range:error=ENOSYS', '--')
test('and on a kernel that cannot close a range', {
  skip: !isLinux ? 'needs Linux' : can(...oldKernel, 'true') ? false : 'needs strace',
}, async (t) => {
  const { out } = launch({ descriptors: 5 }, listDescriptors, { stdio: strays, by: oldKernel })
  t.equal(out, '0\n1\n2\n3\n4\n')
})

test('LISTEN_PID is the number of the program, and the rest of the environment stays', async (t) => {
  const env = { PATH: process.env.PATH, A: 'b' }
  const look = ['sh', '-c', 'test "$LISTEN_PID" = $$ && echo mine; echo "$A"']
  const handed = { ...env, LISTEN_FDS: '1', LISTEN_PID: '1' }
  t.equal(launch({}, look, { env: handed }).out, 'mine\nb\n')
  t.equal(launch({}, look, { env }).out, 'b\n', 'where nothing is handed on there is none')
})

test('no variable of the program has an effect on the launcher', {
  skip: !isLinux && 'needs Linux',
}, async (t) => {
  // The loader of glibc complains of it once for each program that it starts with this.
  const env = { PATH: process.env.PATH, LD_PRELOAD: '/no-such.so' }
  const { said } = launch({}, ['true'], { env })
  const expected = spawnSync('true', [], { env, encoding: 'utf8' }).stderr
  t.equal(said, expected)
})

test('a program that is open runs, whether or not it has a name by now', {
  skip: !isLinux && 'needs Linux',
}, async (t) => {
  const file = join(t.testdir(), 'program')
  copyFileSync('/bin/echo', file)
  const fd = openSync(file, 'r')
  rmSync(file)
  const stdio = ['ignore', 'pipe', 'pipe', 0, fd] as const
  t.match(launch({ descriptors: 4, isOpen: true }, ['gone', 'a', 'b'], { stdio: [...stdio] }), {
    code: 0,
    out: 'a b\n',
    said: '',
  })
  closeSync(fd)
})

test('umask and directory are as given, or stay', async (t) => {
  const look = ['sh', '-c', 'umask; pwd -P']
  t.equal(launch({ umask: 0o27, chdir: '/usr' }, look).out, '0027\n/usr\n')
  t.equal(launch({ umask: 0 }, look, { cwd: '/' }).out, '0000\n/\n')
})

test('user and groups are changed for good', { skip: notAsRoot }, async (t) => {
  const { out } = launch({ identity: somebody }, ['sh', '-c', 'id -u; id -g; id -G'])
  t.equal(out, '12345\n23456\n23456 34567\n')
})

test('the directory is entered as the user', { skip: notAsRoot }, async (t) => {
  const directory = shortDirectory(t)
  const { code, said } = launch({ chdir: directory, identity: somebody }, ['true'])
  t.equal(code, 126)
  t.equal(said, `preforkd kid: cannot enter the directory ${directory}: Permission denied\n`)
})

test('a file that the user may not read is named', { skip: notAsRoot }, async (t) => {
  const directory = shortDirectory(t)
  const file = join(directory, 'file')
  writeFileSync(file, '')
  const missing = launch({ reads: ['/', '/no-such-file'], identity: somebody }, ['true'])
  t.match(missing, { code: 0, said: '' }, 'what is missing is for the program to say')
  const { code, said } = launch({ reads: ['/', file], identity: somebody }, ['true'])
  t.equal(code, 126)
  t.match(
    said,
    `preforkd kid: user 12345 cannot read ${file}; make the file and its directories accessible to `,
  )
})

test('a user without a change is still denied new privileges', { skip: !isLinux }, async (t) => {
  const look = ['grep', 'NoNewPrivs', '/proc/self/status']
  t.match(launch({ identity: { ...somebody, changes: false } }, look).out, /\t1\n/)
  t.match(launch({}, look).out, /\t0\n/)
})

test('where it cannot, it says one sentence and starts nothing', async (t) => {
  const directory = shortDirectory(t)
  const file = join(directory, 'file')
  writeFileSync(file, '', { mode: 0o644 })
  for (const [how, program, code, sentence] of [
    [{}, ['no-such-program'], 127, 'cannot execute no-such-program: No such file or directory'],
    [{}, [file], 126, `cannot execute ${file}: Permission denied`],
    [{ chdir: file }, ['true'], 126, `cannot enter the directory ${file}: Not a directory`],
  ] as const) {
    // Not one of PATH's directories that only root may look into, which would be the reason given.
    t.match(launch(how, program, { env: { PATH: '/usr/bin:/bin' } }), {
      code,
      out: '',
      said: `preforkd kid: ${sentence}\n`,
    })
  }
})

test('a parent that is not its own ends it', async (t) => {
  const args = ['-p', '999999999', '-k', '3', '--', 'echo', 'started']
  const { status, stdout, stderr } = spawnSync(launcher, args, { encoding: 'utf8' })
  t.equal(status, 126)
  t.equal(stdout, '')
  t.equal(stderr, 'preforkd kid: cannot be launched: its parent 999999999 has exited\n')
})

const newPids = ['unshare', '--pid', '--fork', '--kill-child']
test('a parent that is the first process of a container is a parent', {
  skip: can(...newPids, 'true') ? false : 'needs unshare',
}, async (t) => {
  const command = `env :LISTEN_FDS=1 :PATH="$PATH" "$0" -p 1 -k 3 -- sh -c 'echo $LISTEN_PID $$'; echo $?`
  const args = [...newPids.slice(1), 'sh', '-c', command, launcher]
  const { stdout } = spawnSync('unshare', args, { encoding: 'utf8' })
  t.equal(stdout, '2 2\n0\n')
})

test('arguments that could leave root as it is are refused', async (t) => {
  const rest = ['-p', String(process.pid), '-k', '3', '--', 'echo', 'started']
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
    // What comes later counts, so the wrong one of two stands behind.
    const line = [...rest.slice(0, 4), ...args, ...rest.slice(4)]
    const { status, stdout, stderr } = spawnSync(launcher, line, { encoding: 'utf8' })
    t.match({ status, stdout }, { status: 126, stdout: '' }, args.join(' '))
    t.match(stderr, /^\S.*\n$/, 'one line')
  }
})

// What a container may take from root, and what root may have set itself.
for (const [title, by, sentence] of [
  [
    'root that may not change groups starts nothing',
    ['setpriv', '--bounding-set', '-setgid', '--inh-caps', '-setgid'],
    'cannot set the supplementary groups: Operation not permitted',
  ],
  [
    'root that may not change users starts nothing',
    ['setpriv', '--bounding-set', '-setuid', '--inh-caps', '-setuid'],
    'cannot set the user: Operation not permitted',
  ],
  [
    'if the rights of root remain after the change of user, nothing is started',
    ['setpriv', '--securebits', '+no_setuid_fixup'],
    'cannot drop root permanently: it can be regained; check the capabilities and securebits',
  ],
] as const) {
  const skip = notAsRoot || (can(...by, 'true') ? false : 'needs setpriv')
  test(title, { skip }, async (t) => {
    const { code, out, said } = launch({ identity: somebody }, ['echo', 'started'], { by })
    t.equal(said, `preforkd kid: ${sentence}\n`)
    t.equal(out, '')
    t.equal(code, 126)
  })
}

test('a line is run as the shell would run it, and a single program takes the place of the shell', async (t) => {
  const ran = (line: string) => {
    const [program, args] = wordsOf(line)
    return launch({}, [program, ...args]).out.trimEnd()
  }
  t.equal(ran('echo one; echo two'), 'one\ntwo')
  t.equal(ran('cd / && pwd'), '/')
  for (const line of ["perl -e 'a; b'", 'serve "a & \\" b" 2>&1', 'find . -exec true \\;']) {
    t.strictSame(wordsOf(line), ['/bin/sh', ['-c', `exec ${line}`]])
  }
  // It may begin with exec or with variables.
  for (const before of ['', 'exec ', 'A=1 ', ' exec A="1 2" B= ']) {
    const value = /A="?([\d ]+)\b/.exec(before)?.[1] ?? ''
    t.equal(ran(`${before}sh -c 'echo "$PPID<$A>"'`), `${process.pid}<${value}>`, before)
  }
})
