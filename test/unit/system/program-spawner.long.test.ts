/** A program gets the same from a direct spawn as from the launcher. */

import { spawnSync } from 'node:child_process'
import { closeSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { binding } from '../../../src/system/binding.js'
import { close, openSocketPair, setNonBlocking } from '../../../src/system/descriptors.js'
import { hasFacility } from '../../../src/system/facilities.js'
import type { ExitStatus } from '../../../src/system/processes/exit-status.js'
import { useBatchScheduling } from '../../../src/system/processes/process.js'
import {
  listExecutablePaths,
  ProgramSpawner,
} from '../../../src/system/processes/program-spawner.js'
import { spawnAndReap } from '../../../src/system/processes/reaper.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { childPids, listOpenFds } from '../../support/harness/processes.js'
import { failsWith, fakeCalls } from './fakes.js'
import { canRun } from './launching.js'

const skip = !hasFacility('directSpawn') && 'this kernel lacks vfork or close_range'
const plainEnv = { PATH: '/usr/bin:/bin' }
const { spawnOnSocket } = binding

interface Run {
  readonly command: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  readonly variables?: Record<string, string>
}

/** Runs a program to its end, with a non-blocking socket and a non-blocking stderr of its own. */
async function run(t: Test, mayBeDirect: boolean, { command, env, variables = {} }: Run) {
  const [program = '', ...args] = command
  const [[output, socket], [errors, stderr]] = [openSocketPair(), openSocketPair()]
  for (const fd of [socket, stderr]) setNonBlocking(fd, true)
  let wasDirect = false
  const restoreCalls = fakeCalls(t, {
    spawnOnSocket(...call) {
      const result = mayBeDirect ? spawnOnSocket(...call) : failsWith('ENOSYS')()
      wasDirect = result > 0
      return result
    },
  })
  const ownStderr = binding.duplicate(2, 3)
  binding.replace(2, stderr)
  let pid: number | undefined
  const exited = new Promise<ExitStatus>((onExit, onError) => {
    pid = new ProgramSpawner(program, args, env ?? plainEnv).spawn(socket, variables, {
      onExit,
      onError,
    })
  })
  binding.replace(2, ownStderr)
  restoreCalls()
  for (const fd of [ownStderr, socket, stderr]) close(fd)
  try {
    const status = await exited
    const [out = '', err = ''] = [output, errors].map((fd) => readFileSync(fd, 'utf8'))
    return { wasDirect, pid, result: { ...status, out, err } }
  } finally {
    for (const fd of [output, errors]) close(fd)
  }
}

/** Runs a program in both ways, and returns the result on which they must agree. */
async function compare(
  t: Test,
  spec: Run,
  { isDirect = true, select = (out: string, _pid?: number) => out } = {},
) {
  const runs = [await run(t, true, spec), await run(t, false, spec)]
  const [first, second] = runs.map(({ pid, result }) => ({
    ...result,
    out: select(result.out, pid),
  }))
  const title = spec.command.join(' ').slice(0, 80)
  t.equal(runs[0]?.wasDirect, isDirect, `the way of ${title}`)
  t.strictSame(first, second, title)
  return first as NonNullable<typeof first>
}

const selectLines = (pattern: RegExp) => (out: string) => (out.match(pattern) ?? []).join('\n')

test('direct spawn: is used wherever the kernel has close_range', {
  skip: !canRun('perl', '-e', 'exit syscall(436, 3, 3, 0)') && 'this kernel lacks close_range',
}, async (t) => {
  t.equal(skip, false)
})

test('direct spawn: resets all signals, and leaves those of this process', { skip }, async (t) => {
  const select = selectLines(/^Sig(Blk|Ign).*/gm)
  const readOwn = () =>
    selectLines(/^Sig(Blk|Ign|Cgt).*/gm)(readFileSync('/proc/self/status', 'utf8'))
  const spec = { command: ['cat', '/proc/self/status'] }
  const { out } = await compare(t, spec, { select })
  t.match(out, /^SigBlk:\s+0+\nSigIgn:\s+0+$/)
  const before = readOwn()
  t.notMatch(before, /SigIgn:\s+0+\n/, 'Node.js ignores SIGPIPE')
  await run(t, true, spec)
  t.equal(readOwn(), before)
})

test('direct spawn: starts a session, and keeps the scheduling policy', { skip }, async (t) => {
  useBatchScheduling()
  const select = (out: string, pid?: number) => {
    // The numbers of the fields in proc(5): parent, group, session, terminal, nice and policy.
    const fields = [4, 5, 6, 7, 19, 41].map((number) => out.split(' ')[number - 1])
    return fields.map((field) => (field === String(pid) ? 'own' : field)).join(' ')
  }
  const { out } = await compare(t, { command: ['cat', '/proc/self/stat'] }, { select })
  t.match(out, new RegExp(`^${process.pid} own own 0 -?\\d+ \\d$`))
})

test('direct spawn: keeps the limits, the identity and the directory', { skip }, async (t) => {
  const select = selectLines(/^(Umask|[UG]id|Groups|Cap|NoNewPrivs|Seccomp|Cpus_allowed).*/gm)
  await compare(t, { command: ['cat', '/proc/self/status'] }, { select })
  await compare(t, { command: ['cat', '/proc/self/limits', '/proc/self/oom_score_adj'] })
  t.equal((await compare(t, { command: ['pwd', '-P'] })).out, `${process.cwd()}\n`)
})

test('direct spawn: sets the parent death signal', {
  skip: skip || (!canRun('setpriv', '--dump') && 'needs setpriv'),
}, async (t) => {
  t.match((await compare(t, { command: ['setpriv', '--dump'] })).out, /death signal: KILL\n/)
})

test('direct spawn: passes three blocking descriptors, and changes no other', {
  skip,
}, async (t) => {
  const stray = openSync('/dev/null', 'r')
  t.teardown(() => closeSync(stray))
  binding.keepOnExec(stray)
  setNonBlocking(stray, true)
  const script = `
    for fd in /dev/fd/*; do test -e $fd && grep flags /proc/$$/fdinfo/\${fd##*/}; done
    test /dev/fd/0 -ef /dev/fd/1 && echo same socket >&2`
  t.match(await compare(t, { command: ['sh', '-c', script] }), {
    out: /^(flags:\t02\n){3}$/,
    err: 'same socket\n',
  })
  t.ok(binding.getStatusFlags(stray) & binding.O_NONBLOCK)
})

test('direct spawn: passes arguments and variables unchanged', { skip }, async (t) => {
  const texts = ['', 'a b', '-n', '$HOME=', 'line\nbreak', '\u00e9\u{1f600}']
  const { out } = await compare(t, { command: ['cat', '/proc/self/cmdline', '--', ...texts] })
  t.strictSame(out.split('\0'), ['cat', '/proc/self/cmdline', '--', ...texts, ''])
  const variables = Object.fromEntries(texts.map((text, index) => [`V${index}`, text]))
  const env = { ...plainEnv, ':COLON': 'x', UNSET: undefined }
  const listed = await compare(t, { command: ['env', '-0'], env, variables })
  t.strictSame(listed.out.split('\0'), [
    'PATH=/usr/bin:/bin',
    ':COLON=x',
    ...texts.map((text, index) => `V${index}=${text}`),
    '',
  ])
})

test('direct spawn: refuses NUL and oversized arguments, like Node.js', { skip }, async (t) => {
  for (const [spec, code] of [
    [{ command: ['true', 'a\0b'] }, 'ERR_INVALID_ARG_VALUE'],
    [{ command: ['true'], variables: { A: 'a\0B=b' } }, 'ERR_INVALID_ARG_VALUE'],
    [{ command: ['true', 'x'.repeat(3_000_000)] }, 'E2BIG'],
  ] as const) {
    for (const mayBeDirect of [true, false]) await t.rejects(run(t, mayBeDirect, spec), { code })
  }
})

test('direct spawn: searches PATH, and leaves errors to the launcher', { skip }, async (t) => {
  const root = shortTempDirectory(t)
  for (const [folder, text, mode] of [
    ['first', '#!/bin/sh\necho first', 0o755],
    ['second', '#!/bin/sh\necho second', 0o755],
    ['denied', '#!/bin/sh\necho denied', 0o644],
    ['broken', '#!/no/such/shell', 0o755],
    ['bare', 'echo bare', 0o755],
  ] as const) {
    mkdirSync(join(root, folder))
    writeFileSync(join(root, folder, 'it'), text, { mode })
  }
  symlinkSync('loop', join(root, 'loop'))
  const fdsBefore = listOpenFds(process.pid)
  for (const [folders, isDirect, expected] of [
    ['first second', true, { code: 0, out: 'first\n' }],
    ['missing first/it denied broken second', true, { code: 0, out: 'second\n' }],
    ['missing', false, { code: 127, err: /^preforkd kid: cannot execute it: No such file.*\n$/ }],
    ['broken', false, { code: 127 }],
    ['denied missing', false, { code: 126, err: /: Permission denied\n$/ }],
    ['loop first', false, { code: 126 }],
    // glibc runs it with the shell, and musl does not.
    ['bare first', false, {}],
  ] as const) {
    const PATH = folders.replace(/\S+/g, `${root}/$&`).replaceAll(' ', ':')
    t.match(await compare(t, { command: ['it'], env: { PATH } }, { isDirect }), expected, folders)
  }
  for (const [command, env, isDirect, code] of [
    [`${root}/first/it`, {}, true, 0],
    [`${root}/denied/it`, plainEnv, false, 126],
    [root, plainEnv, false, 126],
    ['', plainEnv, false, 127],
    ['true', { A: 'without PATH' }, false, 0],
  ] as const) {
    t.match(await compare(t, { command: [command], env }, { isDirect }), { code }, command)
  }
  t.strictSame(childPids(process.pid), [], 'a failed attempt leaves no zombie')
  t.strictSame(listOpenFds(process.pid), fdsBefore)
})

test('direct spawn: reports each exit, also beside children of Node.js', { skip }, async (t) => {
  for (const [script, code, signal] of [
    ['exit 255', 255, null],
    ['kill -TERM $$', null, 'SIGTERM'],
    ['kill -PIPE $$', null, 'SIGPIPE'],
  ] as const) {
    t.match(await compare(t, { command: ['sh', '-c', script] }), { code, signal })
  }
  const codes = Array.from({ length: 20 }, (_, code) => code)
  const runs = codes.map((code) => run(t, code % 4 > 0, { command: ['sh', '-c', `exit ${code}`] }))
  t.equal(spawnSync('sh', ['-c', 'exit 77']).status, 77)
  t.strictSame(
    (await Promise.all(runs)).map(({ result }) => result.code),
    codes,
  )
})

test('spawnAndReap: reports a child that other code has reaped', { skip }, async (t) => {
  const exited = new Promise((onExit) => spawnAndReap(() => process.ppid, onExit))
  process.emit('SIGCHLD')
  t.strictSame(await exited, { code: null, signal: null })
})

test('listExecutablePaths: follows execvp', async (t) => {
  for (const [program, path, expected] of [
    ['a', '/x:y', ['/x/a', 'y/a']],
    ['a', ':/x:', ['a', '/x/a', 'a']],
    ['a', '', ['a']],
    ['a', undefined, []],
    ['./a', '/x', ['./a']],
    ['/a', undefined, ['/a']],
  ] as const) {
    t.strictSame(listExecutablePaths(program, path), expected, `${program} in ${path}`)
  }
})
