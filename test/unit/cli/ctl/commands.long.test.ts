/** What each ctl command sends to a server, and what it prints for each kind of response. */

import type { ServerResponse } from 'node:http'
import { type Test, test } from 'tap'
import { ControlClient, SlowServerError } from '../../../../src/cli/ctl/client.js'
import { type CommandContext, pageUrl, runCtlCommand } from '../../../../src/cli/ctl/commands.js'
import { canaryReport, now, statusResponse } from '../../../support/fakes/fixed-reports.js'
import {
  describeFailure,
  refusal,
  replaceStdio,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { waitUntil } from '../../../support/harness/processes.js'
import { replaceProperties } from '../../../support/harness/replace.js'

async function setUp(t: Test) {
  const mock = await startMockControl(t, {
    '/status': statusResponse(),
    '/configuration': { files: [], symlinks: [] },
    '/drains': { cuts: [], draining: [] },
  })
  const run = (line: string, context: Partial<CommandContext> = {}) => {
    const [name = '', ...args] = line.split(' ')
    const parts: string[] = []
    const write = (text: string) => void parts.push(text)
    return runCtlCommand(name, {
      controlClient: mock.controlClient,
      args,
      json: false,
      write,
      ...context,
    }).then(() => parts.join(''), describeFailure)
  }
  return { ...mock, run }
}

test('ctl: a command that changes a server names it in its first line', async (t) => {
  const { run, posts, replies } = await setUp(t)
  replies['/reload'] = { warnings: ['a warning'] }
  const shop = '(server shop, pid 100)'
  // biome-ignore format: a table
  for (const [line, context, post, output] of [
    ['stop', {}, '/stop', `stopped ${shop}`],
    ['stop now', { json: true }, '/stop?graceful=no', '{"ok":true}'],
    ['start', {}, undefined, `already running ${shop}`],
    ['start', { json: true }, undefined, '{"ok":true}'],
    ['upgrade', {}, '/upgrade', 'the new parent is up (server shop, old pid 100)'],
    ['shed', {}, '/shed?listener=0', `shed ${shop}`],
    ['shed 2', {}, '/shed?listener=2', `shed ${shop}`],
    ['signal 3 USR2', {}, '/kids/3/signal?name=USR2', `sent ${shop}`],
    ['reload', { force: true }, '/reload?force=yes', `reloaded ${shop}\na warning`],
    ['reload', { canary: '1m', json: true }, '/reload?canary=1m', '{"warnings":["a warning"]}'],
    ['restart', {}, '/reload', `reloaded ${shop}, and kept the old environment: add --update-env to change it\na warning`],
    ['restart', { env: { A: 'b' } }, '/environment {"A":"b"}', `reloaded ${shop}`],
  ] as const) {
    t.strictSame([await run(line, context), posts.pop()], [`${output}\n`, post], line)
  }
  for (const [status, description] of [
    [statusResponse({ name: '' }), /\(server tcp:\/\/h:1, pid 100\)/],
    [statusResponse({ name: '', url: '' }), /\(server with pid 100\)/],
    [refusal('broken'), /^reloaded \(server at \//],
  ] as const) {
    replies['/status'] = status
    t.match(await run('reload'), description)
  }
})

test('ctl: a change whose old parent exits without an answer is to be repeated', async (t) => {
  const { run, replies } = await setUp(t)
  for (const command of ['reload', 'rollback', 'upgrade']) {
    replies[`/${command}`] = (response: ServerResponse) => void response.destroy()
    for (const [state, expected] of [
      ['running', /^exit 1: the old parent of an upgrade has exited .*: repeat the command/],
      ['handedOver', /^exit 1: the old parent of an upgrade has exited/],
      ['completed', /^exit 3: /],
    ] as const) {
      replies['/status'] = statusResponse({ upgrade: { state, at: now } })
      t.match(await run(command), expected, `${command}, ${state}`)
    }
  }
})

test('ctl start: fails for a server that is stopping, but not for another unready one', async (t) => {
  const { run, replies } = await setUp(t)
  for (const [reason, expected] of [
    ['is stopping', /^exit 1: the server with pid 100 is still stopping/],
    ['is parked', /^already running/],
  ] as const) {
    replies['/readyz'] = (response: ServerResponse) =>
      response.writeHead(503).end(`the server ${reason}\n`)
    t.match(await run('start'), expected)
  }
})

test('ctl: a mistake is reported before anything is changed', async (t) => {
  const { run, posts } = await setUp(t)
  for (const [line, context, failure] of [
    ['dance', {}, 'exit 2: ctl has no command "dance"'],
    ['park 1', {}, 'exit 2: unexpected argument "1": ctl park takes no arguments'],
    ['kill 1 2', {}, 'exit 2: unexpected argument "2": ctl kill takes N'],
    ['kill x', {}, 'exit 2: expected a kid number, not "x"'],
    ['stop soon', {}, 'exit 2: the only allowed argument is now, not "soon"'],
    ['record', { seconds: '0' }, 'exit 2: --seconds must be'],
    ['record', { seconds: '601' }, 'exit 2: --seconds must be'],
    ['reload', { canary: 'soon' }, 'exit 2: canary '],
  ] as const) {
    t.match(await run(line, context), failure, line)
  }
  t.strictSame(posts, [])
})

test('ctl: promote, rollback, stop and resume are exempt from the request timeout, but park is not', async (t) => {
  const { run, controlClient: control } = await setUp(t)
  const longRunning: string[] = []
  control.post = async (path, isLongRunning) => {
    if (isLongRunning) longRunning.push(path)
    return {} as never
  }
  for (const line of ['promote', 'rollback', 'stop', 'resume', 'park']) await run(line)
  t.strictSame(longRunning, ['/promote', '/rollback', '/stop', '/resume'])
})

test('ctl events: prints events that arrive in pieces, until the server dies', async (t) => {
  const { run, replies, gets } = await setUp(t)
  let stream: ServerResponse | undefined
  replies['/events'] = (response: ServerResponse) => {
    stream = response
    response.write(': comment\n\ndata: {"kind":"a","at":1}\n\ndata: {"ki')
  }
  const lines: string[] = []
  const write = (line: string) => {
    if (lines.push(line) === 1) stream?.write('nd":"b","at":2}\n\n')
    else stream?.destroy()
  }
  t.equal(await run('events kill lost', { json: true, write }), '')
  t.strictSame(
    [lines, gets],
    [['{"kind":"a","at":1}\n', '{"kind":"b","at":2}\n'], ['/events?after=0&kind=kill,lost']],
  )
  const interrupt = new AbortController()
  const context = { json: true, write: () => interrupt.abort(), signal: interrupt.signal }
  t.strictSame([await run('events', context), gets.pop()], ['', '/events?after=0'])
  const bug = () => {
    throw new RangeError('a bug')
  }
  await t.rejects(run('events', { json: true, write: bug }), RangeError)
})

test('ctl reload: prints slow starts, and the progress of the canary that it started', async (t) => {
  const { run, replies } = await setUp(t)
  const { peek } = replaceStdio(t)
  let reload: ServerResponse | undefined
  let events: ServerResponse | undefined
  const previous = canaryReport({ new: { ...canaryReport().new, generation: 9 } })
  const canary = canaryReport()
  // The command reads the status twice before it starts to poll.
  const statuses = [
    ...Array(3).fill({ canary: previous }),
    ...[0, 1_999, 2_000].map((elapsed) => ({ canary, now: now + elapsed })),
  ]
  replies['/status'] = (response: ServerResponse) =>
    response.end(JSON.stringify(statusResponse(statuses.shift())))
  replies['/reload'] = (response: ServerResponse) => (reload = response)
  replies['/events'] = (response: ServerResponse) => {
    events = response
    response.write('data: {"kind":"slowStart","at":1,"message":"still starting"}\n\n')
  }
  const lines: string[] = []
  const result = run('reload', { write: (line) => lines.push(line) })
  await waitUntil(() => lines.length >= 3 && peek() !== '' && reload !== undefined, 'the progress')
  reload?.end('{}')
  await result
  t.strictSame(lines, [
    'canary: generation 2 has run for 10s, 50s left; 1 of 8 requests failed (old release: 0 of 0) (server shop, pid 100)\n',
    'preforkd promote completes it, preforkd rollback cancels it, Ctrl-C leaves it running\n',
    'canary: generation 2 has run for 12s, 48s left; 1 of 8 requests failed (old release: 0 of 0)\n',
    'reloaded\n',
  ])
  t.equal(peek(), 'stderr: preforkd: still starting\n')
  await waitUntil(() => events?.destroyed === true, 'the end of the subscription')
})

test('ctl reload: succeeds if interrupted while waiting, and exits with 1 if the server refuses', async (t) => {
  const { run, replies } = await setUp(t)
  const interrupt = new AbortController()
  replies['/reload'] = () => interrupt.abort()
  t.equal(await run('reload', { signal: interrupt.signal }), '')
  replies['/reload'] = refusal('no')
  t.equal(await run('reload'), 'exit 1: no')
})

test('ctl: captures are not written to a terminal', async (t) => {
  const { run } = await setUp(t)
  replaceStdio(t, true)
  t.match(await run('profile 1', { seconds: '600' }), /^exit 2: .*x.cpuprofile.*Chrome DevTools$/)
  t.match(await run('heap 1'), /^exit 2: .*x.heapsnapshot.*Chrome DevTools$/)
  t.match(await run('record'), /^exit 2: .*x.load.*simulate --from$/)
})

test('ctl open: prints a URL that a browser can reach', async (t) => {
  const { run, replies } = await setUp(t)
  replaceProperties(t, process, { env: {} })
  replies['/options'] = [
    { name: 'other', value: '', origin: '' },
    { name: 'status', value: '0.0.0.0:9', origin: '' },
  ]
  t.equal(await run('open'), 'http://127.0.0.1:9/\n')
  t.equal(await run('open', { json: true }), '{"url":"http://127.0.0.1:9/"}\n')
  t.strictSame(['[::]:9', '[::1]:9', '127.0.0.2:9'].map(pageUrl), [
    'http://127.0.0.1:9/',
    'http://[::1]:9/',
    'http://127.0.0.2:9/',
  ])
  t.throws(() => pageUrl('off'), /has no status page/)
  t.throws(() => pageUrl('unix:/a.sock'), /a browser cannot open/)
})

test('ControlClient: explains each way in which a request can fail', async (t) => {
  const { controlClient: control, path, replies, posts, close } = await setUp(t)
  const failureOf = (reply: (response: ServerResponse) => unknown) => {
    replies['/a'] = reply
    return control.get('/a?b').catch(describeFailure)
  }
  t.match(await failureOf((response) => response.end('<html>')), /^exit 3: .* is not a preforkd/)
  t.match(await failureOf((response) => response.destroy()), /^exit 3: .* respond: .*hang up/)
  t.match(await failureOf((response) => response.writeHead(500).end('x')), /^exit 1: .*request: x$/)
  t.match(await failureOf(refusal('there is no /a')), /^exit 1: .* different preforkd version/)

  replies['/status'] = replies['/a'] = () => {}
  const impatient = new ControlClient(path, 1)
  await t.rejects(impatient.post('/stop', true), SlowServerError)
  t.strictSame(posts, [], 'a long operation does not begin on a server that is stuck')
  await t.rejects(impatient.post('/a'), /did not respond within 0.001 s/)
  close()
  t.match(await failureOf(() => {}), /^exit 3: no server is listening/)
})
