/** Which servers a command line selects, and what a command does with the servers of a list. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import type { Command } from 'commander'
import { type Test, test } from 'tap'
import { adminSubcommand } from '../../../../src/cli/ctl/flags.js'
import { packageVersion } from '../../../../src/common/package.js'
import type { ListMemberReport } from '../../../../src/features/admin/list-report.js'
import { findProject, type Project } from '../../../../src/features/admin/project.js'
import type { ServerReport } from '../../../../src/features/admin/report/report.js'
import { statusResponse } from '../../../support/fakes/fixed-reports.js'
import {
  describeFailure,
  isolateDiscovery,
  refusal,
  replaceStdio,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { waitUntil } from '../../../support/harness/processes.js'

/** Linux has no pids this high, so /proc has no entries for the mock servers. */
const [pidA, pidB, listPid] = [5_000_001, 5_000_002, 5_000_009]

function setUp(t: Test) {
  const directory = isolateDiscovery(t)
  const stdio = replaceStdio(t)
  stdio.stdout.setMaxListeners(0)
  const addServer = (name: string, pid: number, changes: Partial<ServerReport> = {}) => {
    const status = statusResponse({ name, pid, startedAt: -pid, ...changes })
    const replies = { '/status': status, '/configuration': { files: [], symlinks: [] } }
    return startMockControl(t, replies, join(directory, `${pid}.sock`))
  }
  const addList = (servers: Partial<ListMemberReport>[], pid = listPid, folder = directory) => {
    const members = servers.map((member) => ({ state: 'up', restarts: 0, ...member }))
    const replies = {
      '/status': { pid, file: join(folder, 'list.json'), servers: members },
      '/apply': { started: [], removed: [] },
      '/start': { pid: 7 },
    }
    return startMockControl(t, replies, join(directory, `${pid}.list.sock`))
  }
  const execute = async (line: string) => {
    const [tool, ...args] = line.split(' ')
    let exitCode: Promise<number> | undefined
    const commands = adminSubcommand.create((start) => {
      exitCode = start()
    })
    commands.find((command) => command.name() === tool)?.parse(args, { from: 'user' })
    return `exit ${await exitCode}`
  }
  /** Resolves to the output, followed by the exit code and any error. */
  const run = async (line: string) => {
    const end = await execute(line).catch(describeFailure)
    return stdio.take() + end
  }
  return { directory, stdio, addServer, addList, run }
}

test('ctl: a usage error is reported without a running server', async (t) => {
  const { run } = setUp(t)
  for (const [line, result] of [
    ['ctl dance', 'exit 2: ctl has no command "dance"'],
    ['ctl status -x', 'exit 2: unexpected argument "-x"'],
    ['list a', 'exit 2: unexpected argument "a"'],
    ['top a b', 'exit 2: unexpected argument "b"'],
    ['top', 'exit 2: top requires a terminal'],
    ['ctl stop --force', 'exit 2: --force is only for reload'],
    ['ctl stop --canary 1m', 'exit 2: --canary is only for reload'],
    ['ctl restart --canary soon', 'exit 2: canary '],
    ['ctl stop --update-env', 'exit 2: --update-env is only for restart'],
    ['ctl start', "exit 2: start requires a server's name"],
    ['ctl status --only a --name b', 'exit 2: --only and --name must not differ'],
    ['ctl status a --name b', 'exit 2: unexpected argument "a"'],
    ['ctl status a --control x', 'exit 2: unexpected argument "a"'],
    ['ctl kids a', /^exit 2: unexpected argument "a": .*, use preforkd ctl kids --name a$/],
    ['ctl kids 3', /takes no arguments$/],
    ['ctl reload a b', /takes no arguments$/],
    ['ctl resize -1', 'exit 3: no server was found: if it'],
    [
      'ctl stop now a',
      'exit 3: no server with the name a was found: it may be stopped, and then preforkd start a',
    ],
    ['ctl kids --only a --pid 1', 'exit 3: no server with pid 1 and with the name a was'],
    ['list', 'exit 3: no servers are running for this user'],
  ] as const) {
    t.match(await run(line), result, line)
  }
})

test("ctl --help: a command's help has only its own flags", async (t) => {
  const helpOf = (...args: string[]) =>
    Object.assign(adminSubcommand.create(() => {})[0] as Command, { args })
  t.match(helpOf().helpInformation(), /--seconds.*--force.*\nCommands:\n {2}status /s)
  const [stop, profile] = ['stop', 'profile'].map((name) => helpOf(name).helpInformation())
  t.match(stop, /^Usage: preforkd ctl stop \[NAME\] \[now\] \[options\]\n.*--pid/s)
  t.notMatch(stop, '--seconds')
  t.match(profile, /^Usage: preforkd ctl profile N \[options\]\n.*--seconds/s)
})

test('ctl: selects the only active server, and never guesses among several', async (t) => {
  const { addServer, run } = setUp(t)
  const old = await addServer('', pidA, { phase: 'leaving' })
  t.match(await run('ctl park'), `pid ${pidA})\nexit 0`)
  const current = await addServer('b', pidB)
  t.match(await run('ctl park'), `pid ${pidB})\nexit 0`)
  t.match(await run(`ctl stop --pid ${pidA}`), `pid ${pidA})\nexit 0`)
  t.match(await run(`ctl stop --control ${old.path}`), `pid ${pidA})\nexit 0`)
  t.match(await run('list --json'), /^\[.*"name":"b".*"name":"",.*exit 0$/s, 'oldest first')

  old.replies['/status'] = statusResponse({ name: '', pid: pidA })
  const several = 'exit 2: several servers are running; choose one with'
  t.equal(await run('ctl stop'), `${several} --pid or --name: ${pidB} (b), ${pidA} (tcp://h:1)`)
  t.match(await run('ctl park --name b'), `pid ${pidB})\nexit 0`)
  old.replies['/status'] = refusal('broken')
  t.equal(await run('ctl stop b'), `${several} --pid: ${pidB} (b), ${pidA} (not responding)`)
  t.match(await run('ctl stop'), several)
  current.close()
  t.equal(await run('ctl stop'), 'exit 1: broken')
  t.equal(await run('list'), 'stderr: preforkd: broken\nexit 3')
})

test('ctl: ignores the old parent of an upgrade until its socket is gone', async (t) => {
  const { addServer, run } = setUp(t)
  const old = await addServer('a', pidA)
  await addServer('a', pidB)
  for (const phase of ['leaving', 'stopped'] as const) {
    old.replies['/status'] = statusResponse({ name: 'a', pid: pidA, phase })
    for (const line of ['ctl park', 'ctl stop', 'ctl stop a', 'ctl stop all']) {
      t.match(await run(line), `pid ${pidB})\nexit 0`, `${line}, ${phase}`)
    }
  }
  t.strictSame(old.posts, [])
})

test("ctl: refuses to change another project's server or server list unless it is named", async (t) => {
  const { directory, addServer, addList, run } = setUp(t)
  const other = join(directory, '../other')
  mkdirSync(other)
  for (const folder of [directory, other]) writeFileSync(join(folder, 'package.json'), '{}')
  const server = await addServer('a', pidA, { projects: [findProject(other) ?? []].flat() })
  const list = await addList([{ name: 'a', pid: pidA }], listPid, other)
  t.match(await run('ctl status'), /exit 0$/)
  for (const command of ['stop', 'park']) {
    t.match(await run(`ctl ${command}`), `was found: the server a belongs to ${other}; to use`)
  }
  t.strictSame([server.posts, list.posts], [[], []])
  t.match(await run('ctl stop a'), /exit 0$/)
  t.strictSame([server.posts, list.posts], [['/stop'], ['/stop?name=a']])
})

const started = 'started (server a, pid 7)\nexit 0'
const stopped = 'stopped (server a)\nexit 0'
const notRunning = (phase: string) => `exit 3: the server a is not running (${phase})`
const noSocket = 'exit 3: the server a is running, but no control socket was found'
const wholeList = `--pid ${listPid}`

test("ctl: commands for a listed server without a control socket go to the list's supervisor", async (t) => {
  const { addList, run } = setUp(t)
  // biome-ignore format: a table
  for (const [state, line, result, ...posts] of [
    ['up', 'start a', 'already running (server a)\nexit 0'],
    ['up', 'start a --json', '{"ok":true}\nexit 0'],
    ['up', 'stop a', noSocket],
    ['up', 'reload a', noSocket],
    ['up', `stop now ${wholeList}`, stopped, '/stop?graceful=no&name=a'],
    ['up', `reload ${wholeList}`, 'sent SIGHUP, and only the log', '/apply', '/reload?name=a'],
    ['up', `reload --canary 1m ${wholeList}`, noSocket, '/apply'],
    ['up', `promote ${wholeList}`, noSocket],
    ['ended', 'start a --json', '{"pid":7}\nexit 0', '/start?name=a'],
    ['ended', 'start new', 'started (server new', '/start?name=new'],
    ['ended', 'stop new', 'exit 3: no server with the name new'],
    ['ended', 'restart a', started, '/start?name=a'],
    ['ended', 'restart a --update-env', started, '/environment?stopped=no&name=a', '/start?name=a'],
    ['ended', 'reload a', notRunning('stopped')],
    ['ended', 'stop a', notRunning('stopped')],
    ['ended', 'stop', 'exit 3: no server was found'],
    ['ended', `stop ${wholeList}`, /^exit 3: no server of .* is running$/],
    ['ended', `reload ${wholeList}`, 'stderr: a: stays stopped', '/apply'],
    ['failed', 'reload a', started, '/start?name=a'],
    ['failed', 'status a', notRunning('failed')],
    ['failed', `status ${wholeList}`, /^server +a\nphase +failed\nexit 3$/],
    ['failed', `status --json ${wholeList}`, /^{"name":"a","pid":null,"phase":"failed".*\nexit 3$/],
    ['failed', `status --ready ${wholeList}`, notRunning('failed')],
    ['up', `status --ready ${wholeList}`, noSocket],
    ['resting', 'stop', stopped, '/stop?name=a'],
    ['starting', 'stop', stopped, '/stop?name=a'],
    ['resting', 'promote', /^exit 3: no server of .* is running$/],
  ] as const) {
    const list = await addList([{ name: 'a', state, pid: state === 'up' ? pidA : undefined }])
    t.match(await run(`ctl ${line}`), result, `${line}, if ${state}`)
    t.strictSame(list.posts.map((post) => post.replace(/ .*/, '')), posts)
    list.close()
  }
})

test('ctl: a command for a server list reaches all its servers, and reports each result', async (t) => {
  const { addServer, addList, run } = setUp(t)
  const [a, b] = [await addServer('a', pidA), await addServer('b', pidB)]
  const list = await addList([
    { name: 'a', pid: pidA },
    { name: 'b', pid: pidB, restarts: 2 },
    { name: 'hidden', pid: 5_000_003 },
    { name: 'off', state: 'ended', restarts: 1 },
  ])
  const linesOf = async (line: string) => (await run(line)).split('\n').sort()
  const skipped = 'stderr: hidden: skipped, because its control socket is off or at a custom path'
  t.match(await run('ctl status'), /^server +a,.*\n\nserver +b,.*\n\nserver +off\n.*exit 0$/s)
  t.notMatch(await run('list'), / off +stopped/)
  t.match(await run('list --all'), /\n +- +off +stopped .* 1( +-)+\nexit 0$/)
  t.match(
    await run('list --all --json'),
    /"restarts":2.*\{"name":"off","pid":null,"phase":"stopped"/,
  )

  b.replies['/promote'] = refusal('no canary')
  t.strictSame(await linesOf('ctl promote'), [
    `a: promoted (server a, pid ${pidA})`,
    'exit 1',
    skipped,
    'stderr: preforkd: b: no canary',
  ])
  t.match(await linesOf('ctl rollback --json'), ['exit 0', skipped, /^\{"ok/, /^\{"ok/])

  list.replies['/apply'] = { started: ['off'], removed: ['b', 'hidden'] }
  t.match(await linesOf('ctl reload'), [
    'a: reloaded',
    /^b: removed from .* but still running: preforkd stop b stops it$/,
    'exit 0',
    'hidden: removed',
    'off: started (server off, already finished)',
  ])
  list.replies['/apply'] = { started: [], removed: ['b', 'hidden', 'off'] }
  t.match(await run('ctl reload'), /\noff: removed from \S+\na: reloaded /)
  t.match(await run('ctl reload --json'), /^stderr: b: removed/)
  list.replies['/apply'] = refusal('a bad file')
  list.posts.length = 0
  t.match(
    await run('ctl restart --update-env'),
    /^stderr: preforkd: a bad file\n.*b: reloaded.*exit 1$/s,
  )
  t.strictSame(list.posts.map((post) => post.replace(/ \{.*/, '')).sort(), [
    '/apply',
    '/environment?name=a',
    '/environment?name=b',
    '/environment?stopped=no',
  ])

  a.replies['/stop'] = (response: { destroy(): void }) => response.destroy()
  t.equal(await run('ctl stop a'), stopped, 'a server may die while it stops')
  a.replies['/stop'] = refusal('no')
  t.equal(await run('ctl stop a'), 'exit 1: no')
  t.match(await run('ctl stop a b'), /^exit 2: the only allowed argument is now/)
  t.equal(await run('ctl stop b now'), `stopped (server b, pid ${pidB})\nexit 0`)
  t.strictSame([b.posts.pop(), list.posts.pop()], ['/stop?graceful=no', '/stop?name=b'])
  b.replies['/status'] = refusal('broken')
  t.match(await run(`ctl promote ${wholeList}`), 'stderr: preforkd: b: broken\n')
})

test("ctl: with several servers running, defaults to this directory's server list, except for stop", async (t) => {
  const { directory, addServer, addList, run } = setUp(t)
  await addServer('a', pidA)
  await addList([
    { name: 'a', pid: pidA },
    { name: 'x', state: 'ended' },
  ])
  const other = await addServer('b', pidB)
  const ambiguous = `; --pid ${listPid} selects all servers of ${directory}/list.json`
  t.match(await run('ctl reload'), /reloaded \(server a, .*exit 0$/s)
  t.match(await run('ctl stop'), ambiguous)
  other.replies['/status'] = refusal('broken')
  t.match(await run('ctl stop'), ambiguous)
  const projects = [{ path: directory, realPath: directory } as never]
  other.replies['/status'] = statusResponse({ pid: pidB, projects })
  t.match(await run('ctl reload'), ambiguous, 'the other server is in this directory too')
  t.match(await run('ctl status'), /^server +a,.*exit 0$/s)

  const elsewhere = await addList([{ name: 'x' }, { name: 'y' }], listPid + 1, '/elsewhere')
  t.equal(await run('ctl start x'), 'started (server x, pid 7)\nexit 0')
  t.equal(await run('ctl start y'), 'already running (server y)\nexit 0')
  await addList([{ name: 'y' }], listPid + 2, '/elsewhere')
  t.match(await run('ctl start y'), 'exit 2: several lists have a server y')
  t.strictSame(elsewhere.posts, [])
})

test("ctl: selects this project's only server, unless a silent server or a list may be meant", async (t) => {
  const { directory, addServer, addList, run } = setUp(t)
  const elsewhere = shortTempDirectory(t)
  const createProjects = (path: string) => {
    writeFileSync(join(path, 'package.json'), '{}')
    return { projects: [findProject(path) as Project] }
  }
  await addServer('a', pidA, createProjects(directory))
  const other = await addServer('b', pidB, createProjects(elsewhere))
  const list = await addList([{ name: 'a', pid: pidA }], listPid, elsewhere)
  for (const line of ['ctl park', 'ctl stop']) t.match(await run(line), `pid ${pidA})\nexit 0`)
  t.strictSame(list.posts, ['/stop?name=a'], 'its supervisor does not restart it')

  const several = 'exit 2: several servers are running'
  await addList([{ name: 'x', state: 'ended' }], listPid + 1)
  t.match(await run('ctl stop'), several)
  other.replies['/status'] = refusal('broken')
  t.match(await run('ctl park'), several)
  t.strictSame(other.posts, [])
})

test('ctl prompt: runs one command per line, and survives mistakes', async (t) => {
  const { stdio, addServer, run } = setUp(t)
  const { posts } = await addServer('a', pidA)
  stdio.stdin.write('help\n\n dance \npark\nexit\nreopen\n')
  const output = await run('ctl')
  t.match(output, /^preforkd> {3}status .*\n(preforkd> ){2}ctl has no command "dance".*parked/s)
  t.match(output, /\npreforkd> exit 0$/)
  t.strictSame(posts, ['/park'])
})

test('ctl prompt: runs all commands of an input that has already ended', async (t) => {
  const { stdio, addServer, run } = setUp(t)
  const { posts } = await addServer('a', pidA)
  stdio.stdin.end('park\nresume\n')
  t.match(await run('ctl'), /exit 0$/)
  t.strictSame(posts, ['/park', '/resume'])
})

test('ctl prompt: Ctrl-C ends the running command first, and then the prompt', async (t) => {
  const { stdio, addServer, run } = setUp(t)
  stdio.stdout.isTTY = true
  const { replies } = await addServer('a', pidA)
  replies['/events'] = (response: { write(text: string): void }) =>
    response.write('data: {"kind":"ready","at":0}\n\n')
  const result = run('ctl')
  stdio.stdin.write('events\n')
  await waitUntil(() => stdio.peek().includes('ready'), 'the event')
  stdio.stdin.write('\x03')
  await waitUntil(() => /ready.*preforkd> /s.test(stdio.peek()), 'the next prompt')
  stdio.stdin.write('\x03')
  t.match(await result, /exit 0$/)
  t.notOk(stdio.stdin.isRaw)
})

for (const [line, names] of Object.entries({
  'ctl stop': 'ab',
  'ctl stop all': 'ab',
  'ctl stop b': 'b',
}))
  test(`${line}: reaches the list although one of its servers exits during the search`, async (t) => {
    const { addServer, addList, run } = setUp(t)
    await addServer('a', pidA)
    const crashing = await addServer('b', pidB)
    crashing.replies['/status'] = (response: ServerResponse) => {
      const report = JSON.stringify(statusResponse({ name: 'b', pid: pidB }))
      response.end(report, crashing.close)
    }
    const list = await addList([
      { name: 'a', pid: pidA },
      { name: 'b', state: 'resting' },
    ])
    t.match(await run(line), /exit 0$/)
    t.strictSame(
      list.posts.sort(),
      [...names].map((name) => `/stop?name=${name}`),
    )
  })

test('ctl stop: a server outside the list counts, even if its parent exits during the search', async (t) => {
  const { addServer, addList, run } = setUp(t)
  await addServer('a', pidA)
  // As at the end of an upgrade.
  const oldParent = await addServer('b', pidB)
  oldParent.replies['/status'] = (response: ServerResponse) =>
    response.end(JSON.stringify(statusResponse({ name: 'b', pid: pidB })), oldParent.close)
  const list = await addList([{ name: 'a', pid: pidA }])
  t.match(await run('ctl stop'), 'exit 2: several servers are running')
  t.strictSame(list.posts, [])
})

test('ctl: reload, status and list name a server that runs an older preforkd', async (t) => {
  const { addServer, run } = setUp(t)
  const server = await addServer('a', pidA, { version: '0.9.5' })
  const notice = `stderr: preforkd: the server a still runs preforkd 0.9.5, and this command is ${packageVersion()}; a reload does not change that: `
  const remedy = 'stop the server and start it again\nexit 0'
  const upgrade = `run preforkd ctl upgrade --pid ${pidA} if you have updated the server's own installation`
  for (const line of ['ctl reload', 'ctl restart', 'ctl status', 'list']) {
    t.match(await run(line), `${notice}${upgrade}, or ${remedy}`, line)
    t.notMatch(await run(`${line} --json`), 'stderr', `${line} --json`)
  }
  t.notMatch(await run('ctl status --ready'), 'stderr')
  const options = [{ name: 'upgrade', value: 'off', origin: '' }]
  // The parent of a list's server has this title.
  const { title } = process
  process.title = 'preforkd: 2 servers'
  const member = spawn('cat')
  t.teardown(async () => {
    process.title = title
    member.stdin.end()
    await once(member, 'close')
  })
  for (const changes of [{ options }, { pid: 1 }, { pid: member.pid }]) {
    server.replies['/status'] = {
      ...statusResponse({ name: 'a', pid: pidA, version: '0.9.5' }),
      ...changes,
    }
    t.match(await run(`ctl status --control ${server.path}`), `${notice}${remedy}`)
  }
  for (const changes of [
    { version: packageVersion() },
    { version: '99.0.0' },
    { version: 'unknown' },
    { version: '0.9.5', phase: 'leaving' },
  ] as const) {
    server.replies['/status'] = statusResponse({ name: 'a', pid: pidA, ...changes })
    t.notMatch(await run('list'), 'stderr', JSON.stringify(changes))
  }
})

test("ctl: list and a list's commands skip a server that runs outside the list", async (t) => {
  const { directory, addServer, addList, run } = setUp(t)
  const file = join(directory, 'list.json')
  writeFileSync(file, '[]')
  await addServer('a', pidA)
  const outsider = await addServer('b', pidB)
  await addList([
    { name: 'a', pid: pidA },
    { name: 'b', state: 'ended' },
  ])
  const lines = ['list', 'list --all', 'list --all --json', 'ctl status all']
  lines.push(`ctl status --pid ${listPid}`, `ctl reload --pid ${listPid}`)
  for (const line of lines) t.match(await run(line), 'stopped', `${line}: b is only a namesake`)
  outsider.replies['/configuration'] = { files: [file], symlinks: [] }
  for (const line of lines) {
    const output = await run(line)
    t.match(output, /exit 0$/, line)
    t.notMatch(output, 'stopped', line)
  }
  t.strictSame(outsider.posts, [])
})
