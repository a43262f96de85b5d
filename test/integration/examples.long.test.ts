/** Runs each example as its header comment describes, and the code samples in the docs. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { brotliDecompressSync, gzipSync } from 'node:zlib'
import { io } from 'socket.io-client'
import t, { type Test } from 'tap'
import { parseFlags } from '../../src/cli/flags.js'
import { checkOption, parseOptions } from '../../src/options/parse.js'
import { formatDefaultValue, type OptionName } from '../../src/options/registry.js'
import { fetchBody, fetchJson, sendRequest } from '../support/clients/http.js'
import { rawGet } from '../support/clients/raw-http.js'
import { request as scgiRequest } from '../support/clients/scgi-requests.js'
import { Client, portOf } from '../support/clients/tcp.js'
import { shortTempDirectory } from '../support/harness/addresses.js'
import { skipIfMissing, startPeer } from '../support/harness/peers.js'
import { waitUntil, withTimeout } from '../support/harness/processes.js'
import { CliRun, freePorts, runForStdout, startServer } from '../support/harness/run.js'
import { cliPath } from '../support/harness/test-process.js'
import { useRealTimeScale } from '../support/harness/time-scale.js'
import { unexpectedWarnings } from '../support/harness/unexpected-warnings.js'

useRealTimeScale()

const root = fileURLToPath(new URL('../..', import.meta.url))

/** Starts an example server from the project root, as a reader would. */
function startExample(
  t: Test,
  args: readonly string[],
  env: Record<string, string> = {},
): Promise<CliRun> {
  return startServer(t, args, { cwd: root, env })
}

const handlerFlags = (example: string) => ['--handler', `examples/${example}/handler.js`]

/** Stops the server, and asserts that it logged no warnings or errors. */
async function stopCleanly(t: Test, server: CliRun): Promise<void> {
  await server.stop(t)
  t.strictSame(problemsLogged(server), [])
}

/** Runs a program other than preforkd, and asserts that it exits with 0. */
async function runProgram(
  t: Test,
  node: string,
  program: string,
  ...args: string[]
): Promise<CliRun> {
  const child = new CliRun(t, args, { cwd: root, node, program })
  t.equal(await child.end(t), 0, `${child.stdout}${child.stderr}`)
  return child
}

/** The warnings and errors in the log, and any other output on stderr. */
function problemsLogged({ log, stderr }: CliRun): string[] {
  const plainLines = stderr.split('\n').filter((line) => line !== '' && !line.startsWith('{'))
  return [...plainLines, ...unexpectedWarnings(log).map(({ msg }) => msg)]
}

t.test('examples: each has a README, and its header comment gives a valid command', async (t) => {
  const examples = readdirSync(join(root, 'examples')).filter((name) => name !== 'README.md')
  t.strictSame(examples.sort(), [
    'blocking',
    'chat',
    'converter',
    'echo',
    'embed',
    'express',
    'haproxy',
    'hosts',
    'http',
    'ipc',
    'kid-c',
    'kid-perl',
    'kid-python',
    'kubernetes',
    'memcached',
    'metrics',
    'pdf',
    'program',
    'prometheus',
    'proxy-protocol',
    'rate-limit',
    'scgi',
    'server',
    'slow',
    'socket.io',
    'systemd',
  ])
  for (const name of examples) {
    t.ok(existsSync(join(root, 'examples', name, 'README.md')), `${name} has a README`)
    const readme = readFileSync(join(root, 'examples', name, 'README.md'), 'utf8')
    t.match(readme, /^ {4}(\$ )?(npx|preforkd|node|docker|systemctl) /m, `${name} has its command`)
    t.match(readFileSync(join(root, 'examples/README.md'), 'utf8'), `| [${name}](${name}) |`)
    for (const file of readdirSync(join(root, 'examples', name))) {
      if (!file.endsWith('.js')) continue
      const text = readFileSync(join(root, 'examples', name, file), 'utf8')
      const headerComment = text.split(/\n(?!\/\/)/, 1)[0] ?? ''
      t.match(headerComment, /npx preforkd |node examples|[Ss]ee handler\.js/, `${name}/${file}`)
      for (const [path] of headerComment.matchAll(/examples\/\S+\.js/g)) {
        t.ok(existsSync(join(root, path)), `${name}: ${path} exists`)
      }
    }
  }
})

t.test('examples/converter: a failed job gets a reset, and costs no other client', async (t) => {
  const flags = ['--config', 'examples/converter/preforkd.config.mjs', '--listen', '127.0.0.1:0']
  const server = new CliRun(t, flags, { cwd: root })
  const hastyServer = new CliRun(t, [...flags, '--connection-timeout', '200ms'], { cwd: root })
  await Promise.all([server.ready(), hastyServer.ready()])
  const open = (target: CliRun) => connect(portOf(target), '127.0.0.1')
  const convert = (target: CliRun, upload: Buffer) => buffer(open(target).end(upload))
  const repeat = (data: Buffer, count: number) => Buffer.concat(new Array(count).fill(data))
  const reset = { code: 'ECONNRESET' }
  const upload = gzipSync('hello')
  t.equal((await convert(server, Buffer.alloc(0))).length, 0, 'a port check gets no reset')
  const bystander = open(server)
  bystander.write(upload.subarray(0, 5))
  const numbers = Array.from({ length: 500_000 }, (_, index) => index).join()
  await Promise.all([
    t.rejects(convert(server, Buffer.from('not gzip')), reset),
    t.rejects(convert(server, repeat(gzipSync(Buffer.alloc(1e6)), 1_000)), reset),
    t.rejects(convert(hastyServer, gzipSync(numbers, { level: 1 })), reset),
    server.logged(/^killed kid \d+: memory limit: .*, at: \d+ bytes from 127/),
    hastyServer.logged(/^killed kid \d+: connection timeout: /),
  ])
  const responses = [await buffer(bystander.end(upload.subarray(5))), await convert(server, upload)]
  t.strictSame(
    responses.map((data) => `${brotliDecompressSync(data)}`),
    ['hello', 'hello'],
  )
  await Promise.all([server.stop(t), hastyServer.stop(t)])
})

t.test('examples/blocking: responds line by line', async (t) => {
  const server = await startExample(t, [...handlerFlags('blocking'), '--blocking', 'on'])
  t.equal(
    await server.exchange({ send: 'echo hello\nprimes 1000000\nconstructor\n\n' }),
    'hello\n78498 primes\ncommands: help, echo, uptime, primes, or nothing to leave\n',
  )
  await stopCleanly(t, server)
})

t.test('examples/echo: echoes its input, and is what npm start serves', async (t) => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  t.equal(scripts.start, `node dist/cli/main.js ${handlerFlags('echo').join(' ')}`)
  const server = await startExample(t, handlerFlags('echo'))
  const client = server.client()
  t.match(await client.answered, /^kid \d+ \(pid \d+\) echoes\n$/)
  client.send('hello\n')
  await client.waitFor(/echoes\nhello\n$/)
  await client.end()
  await stopCleanly(t, server)
})

t.test(
  'examples/slow: serves clients in turn, or sheds them with the overload reply',
  async (t) => {
    const collectAnswers = async (server: CliRun) =>
      (await Promise.all([1, 2, 3].map(() => server.exchange()))).sort()
    const queueingServer = await startExample(t, handlerFlags('slow'), { SLOW_MS: '200' })
    t.strictSame(await collectAnswers(queueingServer), Array(3).fill('kid 1 took 200 ms\n'))
    await queueingServer.stop(t)

    const replyFlags = ['--overload-reply', 'busy, come back later\\n']
    const sheddingFlags = [...handlerFlags('slow'), '--shed-after', '700ms', ...replyFlags]
    const server = await startExample(t, sheddingFlags, { SLOW_MS: '1500' })
    const busyReply = 'busy, come back later\n'
    t.strictSame(await collectAnswers(server), [busyReply, busyReply, 'kid 1 took 1500 ms\n'])
    await server.logged(/overload is over/)
    await server.stop(t)
    t.match(server.stderr, /overload begins: .*kid 1/)
  },
)

t.test('examples/express: is served by a kid, and by a new one after a reload', async (t) => {
  const flags = ['--kids', '2', 'examples/express/app.js']
  const server = new CliRun(t, flags, { cwd: root, env: { PORT: '0' } })
  await server.ready()
  const greet = () => fetchJson<{ hello: string; pid: number }>(server, '/hello/Ada')
  const oldKids = server.kids
  const { hello, pid } = await greet()
  t.equal(hello, 'Ada')
  t.ok(oldKids.includes(pid))
  server.signal('SIGHUP')
  await server.logged(/^reloaded:/)
  t.notOk(oldKids.includes((await greet()).pid))
  await stopCleanly(t, server)
})

t.test('examples/http: responds while another kid is blocked', async (t) => {
  const flags = ['--protocol', 'http', '--kids', '2']
  const server = await startExample(t, [...handlerFlags('http'), ...flags], { SLOW_MS: '300' })
  const [slow, fast] = await Promise.all([fetchBody(server, '/slow'), fetchBody(server, '/fast')])
  t.match(slow, /^kid \d has slept for 300 ms\n$/)
  t.match(fast, /^kid \d is quick\n$/)
  t.match(await sendRequest(server, '/other'), { status: 404 })
  await stopCleanly(t, server)
})

t.test('examples/program: greets the client and logs to stderr', async (t) => {
  const server = await startExample(t, ['--program', 'sh examples/program/greet.sh'])
  const answer = await server.exchange({ send: 'Ada\n' })
  t.match(answer, /^Who is it that calls from 127.0.0.1\?\nHello Ada, this is process \d+\.\n$/)
  t.match(await server.logged(/^greeting Ada$/), { kid: 1 })
  await server.stop(t)
  const [greeting, ...others] = problemsLogged(server)
  t.equal(greeting, 'greeting Ada', "the program's stderr is logged")
  t.strictSame(others, [])
})

t.test('examples/proxy-protocol: reports the client address from the PROXY header', async (t) => {
  const server = await startExample(t, [
    ...handlerFlags('proxy-protocol'),
    '--proxy-protocol',
    'required',
  ])
  const answer = await server.exchange({ send: 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n' })
  t.equal(answer, '192.0.2.1 port 1234 has called 192.0.2.2 port 80\n')
  await stopCleanly(t, server)
})

t.test(
  'examples/proxy-protocol: haproxy accepts the configuration',
  { skip: skipIfMissing('haproxy') },
  async (t) => {
    await runProgram(t, 'haproxy', '-c', '-f', 'examples/proxy-protocol/haproxy.cfg')
  },
)

/** Opens a WebSocket to the chat, with the sample key from RFC 6455. */
function connectChatClient(server: CliRun): Client {
  const key = 'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n'
  return server.client({ send: rawGet('/', `Upgrade: websocket\r\nConnection: Upgrade\r\n${key}`) })
}

t.test(
  'examples/chat: serves several WebSockets with one slot, and notifies them on drain',
  async (t) => {
    const program = await startExample(t, [...handlerFlags('chat'), '--protocol', 'http'])
    const ann = connectChatClient(program)
    await ann.waitFor(/Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK\+xOo=/)
    await ann.waitFor(/guest 1 is here/)
    const bob = connectChatClient(program)
    await ann.waitFor(/guest 2 is here/)
    // A 5-byte text frame. An all-zero mask is valid.
    bob.socket.write('\x81\x85\0\0\0\0hello', 'latin1')
    await Promise.all([ann, bob].map((guest) => guest.waitFor(/guest 2: hello/)))
    const stopPromise = stopCleanly(t, program)
    await Promise.all([ann, bob].map((guest) => guest.waitFor(/drain/)))
    for (const { outcome } of [ann, bob]) t.equal((await outcome).result, 'ok')
    await stopPromise
  },
)

t.test("examples/embed: prints the server's events and stops by itself", async (t) => {
  const program = await runProgram(t, process.execPath, 'examples/embed/main.js')
  const lines = program.stdout.trimEnd().split('\n')
  t.strictSame(lines.slice(0, 2).sort(), ['kid 1 is up', 'kid 2 is up'])
  t.equal(lines.at(-1), '3 accepted, 3 done, 0 lost')
  const count = (pattern: RegExp) => lines.filter((line) => pattern.test(line)).length
  // A busy machine may need more orders, because a late kid causes another to be ordered.
  t.ok(count(/^kid \d is told to accept 1$/) >= 3)
  t.equal(count(/^the client reads: kid \d \(pid \.\.\.\) echoes$/), 3)
  t.equal(count(/^kid \d has finished 1$/), 3)
  t.equal(count(/^kid \d ended with code 0$/), 2)
  t.strictSame(problemsLogged(program), [])
})

t.test('examples/rate-limit: counts requests across all kids', async (t) => {
  const flags = ['--messages', 'on', '--kids', '2', '--slots', '4']
  const server = await startExample(t, [...handlerFlags('rate-limit'), ...flags])
  const answers = await Promise.all(Array.from({ length: 7 }, () => server.exchange()))
  const calls = answers.map((answer) => answer.replace(/, kid \d/, '')).sort()
  const refusalReply = 'too many calls, wait a moment\n'
  t.strictSame(calls, [
    ...[1, 2, 3, 4, 5].map((call) => `call ${call}\n`),
    refusalReply,
    refusalReply,
  ])
  await stopCleanly(t, server)
})

t.test('examples/socket.io: broadcasts to the clients of all kids', async (t) => {
  const poolFlags = ['--protocol', 'http', '--kids', '2', '--pick', 'fair', '--messages', 'on']
  // On a busy machine, a late order would let the other kid take both clients.
  poolFlags.push('--late-after', 'never', '--accept-timeout', '1m')
  const server = await startExample(t, [...handlerFlags('socket.io'), ...poolFlags])
  const url = `http://127.0.0.1:${portOf(server)}`
  const clients = [1, 2].map(() => io(url, { transports: ['websocket'], forceNew: true }))
  t.teardown(() => clients.map((client) => client.close()))
  const connectPromises = clients.map(
    (client) => new Promise<void>((resolve) => void client.once('connect', resolve)),
  )
  await withTimeout(Promise.all(connectPromises), 'both to connect')
  const receivedMessages = clients.map((client) => {
    const messages: string[] = []
    return new Promise<string[]>((resolve) => {
      client.on('said', (text) => messages.push(text) === 2 && resolve(messages.sort()))
    })
  })
  for (const client of clients) client.emit('say', 'hi')
  for (const messages of receivedMessages) {
    t.strictSame(await withTimeout(messages, 'both messages'), ['kid 1: hi', 'kid 2: hi'])
  }
  t.equal(await clients[0]?.emitWithAck('count'), 2, 'kids answer each other')
  const defaultClient = io(url, { forceNew: true, reconnection: false })
  clients.push(defaultClient)
  t.equal(await withTimeout(defaultClient.emitWithAck('count'), 'a client that polls'), 3)
  for (const client of clients) client.close()
  await stopCleanly(t, server)
})

const skipWithoutPython = { skip: skipIfMissing('python3') }

t.test(
  'examples/ipc: exchanges messages with a short Python program',
  skipWithoutPython,
  async (t) => {
    const program = await runProgram(t, process.execPath, 'examples/ipc/main.js')
    const text = readFileSync(join(root, 'examples/ipc/main.js'), 'utf8')
    const messages = text.matchAll(/^\/\/ {3}(.*)$/gm)
    const lines = [...messages].map(([, line]) => `${line}\n`).join('')
    t.equal(program.stdout.replace(/pid \d+/, 'pid ...'), lines)
    t.equal(program.stderr, '')
    t.ok(readFileSync(join(root, 'examples/ipc/peer.py'), 'utf8').split('\n').length < 60)
  },
)

t.test(
  'examples/scgi: responds behind nginx with the included configuration',
  {
    skip: skipIfMissing('nginx'),
  },
  async (t) => {
    const directory = shortTempDirectory(t)
    const socket = join(directory, 'http')
    const conf = readFileSync(join(root, 'examples/scgi/nginx.conf'), 'utf8')
      .replace('127.0.0.1:8080', `unix:${socket}`)
      .replace('/tmp/preforkd-scgi.sock', `${directory}/scgi`)
    const file = join(directory, 'nginx.conf')
    writeFileSync(file, conf)
    const listenFlags = ['--protocol', 'scgi', '--listen', `unix:${directory}/scgi`]
    const server = await startExample(t, [...handlerFlags('scgi'), ...listenFlags])
    const nginx = startPeer(t, 'nginx', ['-p', directory, '-c', file, '-e', 'stderr'])
    await nginx.waitUntilListening(socket)
    t.match(await fetchBody(socket, '/env?a=b'), /^CONTENT_LENGTH: "0"\n.*^QUERY_STRING: "a=b"$/ms)
    t.equal(await fetchBody(socket, { path: '/upper', body: 'hello\n' }), 'HELLO\n')
    t.match(await sendRequest(socket, '/other'), { status: 404, text: /^no \/other\n$/ })
    await nginx.signalAndWait('SIGKILL')
    await stopCleanly(t, server)
  },
)

t.test('docs/reference/scgi.md: the sample SCGI handlers respond', async (t) => {
  const answers: Record<string, RegExp> = {
    'count.mjs': /^Status: 200 OK\r\n.*\r\n\r\nGET \/: 0 bytes\n$/s,
    'hello.mjs': /^Status: 200 OK\r\nX-Kid: 1\r\n.*\r\n\r\nhello\n$/s,
  }
  for (const [file, answer] of Object.entries(answers)) {
    const path = join(t.testdir({ [file]: codeSample('docs/reference/scgi.md', file) }), file)
    const server = await startServer(t, ['--handler', path, '--protocol', 'scgi'])
    const bytes = scgiRequest('', { REQUEST_METHOD: 'GET', REQUEST_URI: '/' })
    t.match((await new Client(server, { send: bytes.toString() }).outcome).text, answer, file)
    await server.stop(t)
  }
})

/** All values of a setting in a systemd unit file, in order. */
function unitSettingValues(unit: string, name: string): string[] {
  const text = readFileSync(join(root, 'examples/systemd', unit), 'utf8')
  return [...text.matchAll(new RegExp(`^${name}=(.*)$`, 'gm'))].map(([, value]) => value as string)
}

/** The flags that a unit's command passes to preforkd. */
const unitFlags = (command: string) => command.split(' ').slice(2)

t.test('examples/systemd: the service unit has valid flags and consistent values', async (t) => {
  const [start = ''] = unitSettingValues('preforkd.service', 'ExecStart')
  const [check = '', reload] = unitSettingValues('preforkd.service', 'ExecReload')
  t.match(start, /^\/usr\/bin\/env preforkd /)
  t.equal(
    check.replace(' --check ', ' '),
    start,
    'ExecReload checks the same command that ExecStart runs',
  )
  t.equal(reload, '/bin/sh -c "kill -HUP $MAINPID"')
  t.match(parseFlags(unitFlags(check)), { action: 'check' })
  const flags = parseFlags(unitFlags(start))
  if (flags.action !== 'serve') throw new Error(`${start} does not serve`)
  for (const [name, value] of flags.optionTexts) checkOption(name as OptionName, value, name)
  const options = parseOptions(Object.fromEntries(flags.optionTexts))
  t.ok(
    Number(unitSettingValues('preforkd.service', 'TimeoutStopSec')[0]) * 1000 > options.stopTimeout,
  )
  const [reloadSeconds] = unitSettingValues('preforkd.service', 'TimeoutStartSec')
  t.ok(Number(reloadSeconds) * 1000 > 2 * options.leaveTimeout + options.readyTimeout)
  t.strictSame(unitSettingValues('preforkd.socket', 'Backlog'), [formatDefaultValue('backlog')])
  t.strictSame(unitSettingValues('preforkd.socket', 'FileDescriptorName'), ['web'])
  t.strictSame(unitSettingValues('preforkd.service', 'KillMode'), ['mixed'])
  const [directory] = unitSettingValues('preforkd.service', 'RuntimeDirectory')
  t.equal(flags.optionTexts.get('control'), `/run/${directory}/control`)
})

t.test('examples/systemd: ExecStop stops the server and waits for its exit', async (t) => {
  const [stop = ''] = unitSettingValues('preforkd.service', 'ExecStop')
  const script = /^\/bin\/sh -c "(.*)"$/.exec(stop)?.[1] ?? ''
  const server = await startExample(t, handlerFlags('echo'))
  const stopRun = new CliRun(t, [script], {
    node: '/bin/sh',
    program: '-c',
    env: { MAINPID: `${server.pid}` },
  })
  t.equal(await stopRun.end(t), 0)
  t.equal(server.process.exitCode, 0)
  t.equal(stopRun.stderr, '')
})

const skipWithoutRunDirectory =
  process.geteuid?.() !== 0 && !existsSync('/run/systemd') && 'needs root to create /run/systemd'

t.test(
  'examples/systemd: systemd-analyze verify accepts the units',
  {
    skip: skipIfMissing('systemd-analyze') || skipWithoutRunDirectory,
  },
  async (t) => {
    const units = ['service', 'socket'].map((kind) => `examples/systemd/preforkd.${kind}`)
    t.equal((await runProgram(t, 'systemd-analyze', 'verify', ...units)).stderr, '')
  },
)

t.test(
  'examples/systemd: socket activation starts the server for the first client',
  {
    skip: skipIfMissing('systemd-socket-activate'),
  },
  async (t) => {
    const port = await freePorts()
    const [name] = unitSettingValues('preforkd.socket', 'FileDescriptorName')
    const [start = ''] = unitSettingValues('preforkd.service', 'ExecStart')
    const flags = unitFlags(start)
    const app = { 'server.mjs': codeSample('README.md', 'server.mjs') }
    flags[flags.indexOf('/srv/preforkd/server.js')] = join(t.testdir(app), 'server.mjs')
    const controlPath = join(shortTempDirectory(t), 'control')
    flags[flags.indexOf('--control') + 1] = controlPath
    const activateFlags = ['-l', `127.0.0.1:${port}`, `--fdname=${name}`]
    const server = new CliRun(t, [...activateFlags.slice(1), process.execPath, cliPath, ...flags], {
      node: 'systemd-socket-activate',
      program: '-l',
    })
    await waitUntil(() => /Listening on 127/.test(server.stderr), 'systemd to listen')
    t.match(await fetchBody(port, '/'), /^hello from pid \d+\n$/)
    t.equal(Number(/\d+$/.exec((await server.ready()).addresses[0] ?? '')), port)
    await runForStdout(t, ['ctl', '--control', controlPath, 'status'])
    await server.stop(t)
  },
)

/** Extracts the code block that a docs page marks with this file name. */
function codeSample(page: string, file: string): string {
  const text = readFileSync(join(root, page), 'utf8')
  const textAfterMarker = text.split(`<!-- file: ${file} -->\n`)[1] ?? ''
  const code = /^```\w+\n(.*?)^```$/ms.exec(textAfterMarker)?.[1]
  if (code === undefined) throw new Error(`${page} has no ${file}`)
  return code
}

t.test(
  'docs/reference/config-files.md: the library example serves its handler in at most 25 lines',
  async (t) => {
    const server = codeSample('docs/reference/config-files.md', 'server.mjs')
    t.ok(server.split('\n').length <= 25, `${server.split('\n').length} lines`)
    // Copy package.json, so that the example can import `preforkd` by self-reference.
    const cwd = t.testdir({
      'package.json': readFileSync(join(root, 'package.json'), 'utf8'),
      dist: t.fixture('symlink', join(root, 'dist')),
      'h.mjs': codeSample('docs/reference/handlers.md', 'h.mjs'),
      'server.mjs': server,
    })
    const program = new CliRun(t, [], { cwd, program: 'server.mjs', env: { PORT: '0' } })
    const listeningPattern = /listening on tcp:\/\/localhost:(\d+)\n/
    await waitUntil(() => listeningPattern.test(program.stdout), 'it to listen')
    const port = Number(listeningPattern.exec(program.stdout)?.[1])
    const client = new Client(port)
    t.match((await client.outcome).text, /^hello from kid \d, pid \d+\n$/)
    await stopCleanly(t, program)
    t.match(program.stdout, /1 accepted, 1 done, 0 lost\n$/)
  },
)

t.test(
  'docs/reference/handlers.md: the sample handler greets a client and logs its farewell',
  async (t) => {
    const file = { 'greeter.mjs': codeSample('docs/reference/handlers.md', 'greeter.mjs') }
    const server = await startServer(t, ['--handler', 'greeter.mjs'], { cwd: t.testdir(file) })
    t.equal(await server.exchange({ send: 'Ada\n' }), 'hello from kid 1, Ada\n')
    t.equal(await server.exchange({ halfClose: true }), '', 'a port check gets no greeting')
    await stopCleanly(t, server)
    t.match(server.stderr, '"kid":1,"stream":"stderr","msg":"shutting down"')
  },
)
