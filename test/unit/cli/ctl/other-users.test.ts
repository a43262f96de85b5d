/** What root's commands do with the control sockets of other users. */

import fs, { chownSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { type Test, test } from 'tap'
import { adminSubcommand } from '../../../../src/cli/ctl/flags.js'
import { findProject, type Project } from '../../../../src/features/admin/project.js'
import { statusResponse } from '../../../support/fakes/fixed-reports.js'
import {
  describeFailure,
  replaceStdio,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { replaceProperties } from '../../../support/harness/replace.js'

const skip = process.geteuid?.() !== 0 && 'needs root'
const [alice, bob] = [54_321, 54_322]
/** Linux has no pids this high, so /proc has no entries for the mock servers. */
const [pidA, pidB, listPid] = [5_000_001, 5_000_002, 5_000_009]

function setUp(t: Test) {
  const root = shortTempDirectory(t)
  fs.chmodSync(root, 0o1777)
  replaceProperties(t, process, { env: { PREFORKD_TMPDIR: root } })
  // Hide the machine's real servers, which root would find too.
  const { readdirSync } = fs
  replaceProperties(t, fs, {
    readdirSync: (path: string, ...rest: []) =>
      path.startsWith('/run/') ? [] : readdirSync(path, ...rest),
  })
  const stdio = replaceStdio(t)
  stdio.stdout.setMaxListeners(0)
  const socketPath = (uid: number, name: string) => {
    const directory = join(root, `preforkd-${uid}`)
    mkdirSync(directory, { mode: 0o700, recursive: true })
    chownSync(directory, uid, uid)
    return join(directory, name)
  }
  const listenAs = (uid: number, name: string, replies: Record<string, object>) => {
    const path = socketPath(uid, name)
    // The kernel records the effective uid at listen(), which runs synchronously.
    process.seteuid?.(uid)
    try {
      return startMockControl(t, replies, path)
    } finally {
      process.seteuid?.(0)
    }
  }
  const addServer = (uid: number, pid: number) =>
    listenAs(uid, `${pid}.sock`, {
      '/status': statusResponse({ name: 'api', pid }),
      '/configuration': { files: [], symlinks: [] },
    })
  const addList = (uid: number, member: object, file = '/elsewhere/list.json') =>
    listenAs(uid, `${listPid}.list.sock`, {
      '/status': { pid: listPid, file, servers: [{ name: 'api', restarts: 0, ...member }] },
      '/apply': { started: [], removed: [] },
    })
  const run = async (line: string) => {
    const [tool, ...args] = line.split(' ')
    let exitCode: Promise<number> | undefined
    const commands: Command[] = [
      ...adminSubcommand.create((start) => {
        exitCode = start()
      }),
    ]
    commands.find((command) => command.name() === tool)?.parse(args, { from: 'user' })
    const end = await exitCode?.then((code) => `exit ${code}`, describeFailure)
    return stdio.take() + end
  }
  return { socketPath, listenAs, addServer, addList, run }
}

test("ctl as root: prefers root's own server, and never chooses between other users' servers", {
  skip,
}, async (t) => {
  const { addServer, addList, run } = setUp(t)
  await addServer(alice, pidA)
  t.match(await run('ctl reload api'), `reloaded (server api, pid ${pidA})`)
  const other = await addServer(bob, pidB)
  await addList(bob, { state: 'up', pid: pidB }, join(process.cwd(), 'list.json'))
  for (const line of ['ctl reload api', 'ctl reload']) {
    t.match(await run(line), `exit 2: several servers are running`, line)
  }
  t.match(await run('ctl stop api'), `${pidB} (api, of user ${bob})`)
  const own = await addServer(0, pidB)
  t.match(await run('ctl restart api --update-env'), /exit 0$/)
  t.match(own.posts, [/^\/environment \{/])
  t.strictSame(other.posts, [])
})

test("ctl as root: --update-env never sends the environment to another user's server", {
  skip,
}, async (t) => {
  const { addServer, addList, run } = setUp(t)
  const server = await addServer(alice, pidA)
  const list = await addList(alice, { state: 'up', pid: pidA })
  for (const selection of [
    'api',
    `--pid ${pidA}`,
    `--pid ${listPid}`,
    `--control ${server.path}`,
  ]) {
    t.match(await run(`ctl restart --update-env ${selection}`), /does not send its environment/)
  }
  t.strictSame([server.posts, list.posts], [[], []])
})

test("ctl as root: another user's server cannot impersonate a member of a server list", {
  skip,
}, async (t) => {
  const { addServer, addList, run } = setUp(t)
  const impostor = await addServer(bob, pidA)
  const theirList = await addList(alice, { state: 'up', pid: pidA })
  t.match(await run('ctl reload api'), 'exit 2: servers of several users match')
  t.match(await run(`ctl reload --pid ${listPid}`), 'sent SIGHUP')
  theirList.close()
  const ownList = await addList(0, { state: 'ended' })
  t.match(await run('ctl restart api'), /^started /)
  t.strictSame([ownList.posts, impostor.posts], [['/start?name=api'], []])
})

test("list as root: tolerates invalid answers and symlinks among another user's sockets", {
  skip,
}, async (t) => {
  const { socketPath, listenAs, addServer, run } = setUp(t)
  const own = await addServer(0, pidA)
  symlinkSync(own.path, socketPath(alice, '5000003.sock'))
  await listenAs(alice, '5000004.sock', { '/status': {} })
  await listenAs(alice, '5000005.list.sock', { '/status': { servers: 1 } })
  await listenAs(alice, '5000006.sock', { '/status': statusResponse({ name: '\x1b[2J' }) })
  const output = await run('list')
  t.equal(output.split(' api ').length, 2, 'the symlink is not followed')
  t.match(
    output,
    /^stderr: preforkd: .*5000004.sock sent an invalid answer\n.* \\x1b\[2J .*exit 0$/s,
  )
})

test("ctl as root: a server's project decides only among the servers of one user", {
  skip,
}, async (t) => {
  const { listenAs, run } = setUp(t)
  const own = findProject(process.cwd()) as Project
  const foreign = { ...own, path: '/blog', realPath: '/blog' }
  const addServer = (uid: number, pid: number, project: Project) =>
    listenAs(uid, `${pid}.sock`, { '/status': statusResponse({ pid, projects: [project] }) })
  await addServer(alice, pidA, own)
  await addServer(alice, pidB, foreign)
  t.match(await run('ctl park'), `pid ${pidA})\nexit 0`)
  await addServer(bob, pidB, foreign)
  t.match(await run('ctl park'), 'exit 2: several servers are running')
})
