/** Runs the server of docs/tcp.md, and checks what the page says that its clients see. */

import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { root } from '../../docs-generator/pages.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { waitUntil } from '../../support/harness/processes.js'
import { Reader } from './reader.js'
import { parseSteps } from './tutorial-steps.js'

const page = readFileSync(join(root, 'docs/tcp.md'), 'utf8')
const [start, request] = parseSteps(page)
const options = { skip: skipIfMissing('nc') }

/** Starts the page's main program, with other options instead of `maxKids: 8`. */
async function startProgram(t: Test, poolOptions = 'maxKids: 8') {
  const reader = await Reader.create(t)
  reader.saveFilesOf(page.replace('maxKids: 8', poolOptions))
  const server = reader.start(start?.commands ?? '')
  await server.ready()
  await server.waitForOutput(reader.localize('listening on port 8000\n'))
  return { reader, server }
}

/** Starts the program with one kid, which a client then occupies. */
async function startFullServer(t: Test, overloadOptions: string) {
  const { server } = await startProgram(t, `kids: 1, ${overloadOptions}`)
  const first = server.client({ send: 'first\n' })
  await first.answered
  return { server, first }
}

t.test('tcp.md: the main program serves, reloads and stops', options, async (t) => {
  const { reader, server } = await startProgram(t)
  t.match(await reader.type(request?.commands ?? ''), request?.output)
  server.signal('SIGHUP')
  await server.logged(/^reloaded/)
  await server.stop(t)
})

t.test('tcp.md: each command serves the same protocol', options, async (t) => {
  const reader = await Reader.create(t)
  reader.saveFilesOf(page)
  const commands = page.match(/(?<=^ {4})npx .+/gm) ?? []
  t.equal(commands.length, 3)
  for (const command of commands) {
    const server = reader.start(`${command} --listen 127.0.0.1:8000`)
    await server.ready()
    t.match(await reader.type(request?.commands ?? ''), request?.output)
    await server.stop(t)
  }
})

t.test('tcp.md: in a graceful overload, a client waits with its data', options, async (t) => {
  const { server, first } = await startFullServer(t, "overload: 'graceful'")
  const second = server.client({ send: 'second\nQUIT\n' })
  await server.waitForOutput('full\n')
  await first.end()
  t.has(await second.outcome, { result: 'ok', text: 'SECOND\nBYE\n' })
  await server.stop(t)
  t.match(server.stdout, /\nfull\nfree again\n$/)
})

t.test('tcp.md: in an abrupt overload, a client that has written is reset', options, async (t) => {
  const { server, first } = await startFullServer(t, "overload: 'abrupt'")
  t.has(await server.client().outcome, { result: 'closed', text: '' })
  // Otherwise the parent may close the connection before the client has written.
  server.signal('SIGSTOP')
  const writer = server.client({ send: 'second\n' })
  await waitUntil(() => writer.socket.bytesWritten > 0 && !writer.socket.pending, 'the write')
  server.signal('SIGCONT')
  t.has(await writer.outcome, { result: 'reset', text: '' })
  await first.end()
  await server.stop(t)
  t.match(server.stdout, /\nfull\nfree again\n$/)
  // The line that names the clients is there only if the kid has answered before its client left.
  const reports = server
    .lines(/^(overload (?!goes on: of )|stopped)/)
    .map((line) => line.replace(/\d+ ms/, 'N ms'))
  t.strictSame(
    reports.map((line) => line.replace(/; (the oldest|kids spent).*/, '')),
    [
      'overload begins: all kids are busy and new connections are closed',
      'overload is over, after N ms; 2 were shed',
      'stopped',
    ],
  )
})

t.test('tcp.md: with overloadReply, both kinds of client read the reply', options, async (t) => {
  const { server, first } = await startFullServer(t, "overload: 'abrupt', overloadReply: 'BUSY\\n'")
  for (const client of [server.client(), server.client({ send: 'second\n' })]) {
    t.has(await client.outcome, { result: 'ok', text: 'BUSY\n' })
  }
  await first.end()
  await server.stop(t)
})

t.test(
  'tcp.md: "See it work" shows the round, a timeout and both overloads',
  options,
  async (t) => {
    const section = page.split('## See it work')[1] ?? ''
    const [serve = '', connect, stopKid = '', connectTwice = ''] = parseSteps(section).map(
      ({ commands }) => commands.trim(),
    )
    const reader = await Reader.create(t)
    // Each delay of the page lasts while a file exists, so that a busy machine changes nothing.
    reader.saveFilesOf(
      section.replaceAll(
        /await setTimeout\((\d+)\)/g,
        "while ((await import('node:fs')).existsSync('delay$1')) await setTimeout(20)",
      ),
    )
    const typeDuringDelay = async (file: string, script: string, until: () => Promise<unknown>) => {
      reader.write(file, '')
      const ended = until().finally(() => rmSync(join(reader.home, file)))
      return (await Promise.all([reader.type(script), ended]))[0]
    }
    const server = reader.start(serve)
    await server.ready()
    const pid = await reader.type(`${connect}; echo $pid`)
    await server.logged(/order 1: done/)
    const [stop, listKids = ''] = stopKid.split('sleep 2;')
    const reply = await typeDuringDelay('delay5000', `pid=${pid}${stop}wait`, async () => {
      await server.logged(/^kid 1 died/)
      t.match(await reader.type(listKids), /^ *2 .* pending /m)
    })
    t.match(reply, /^\d+\n$/)
    await server.logged(/order 3: done/)
    t.match(
      await typeDuringDelay('delay2000', connectTwice, () => server.logged(/^overload begins/)),
      /^(\d+\n){2}$/,
    )
    await server.stop(t)
    for (const [, lines = ''] of section.matchAll(/^```text\n(.*?)\n```/gms))
      for (const line of lines.split('\n')) t.match(server.stderr, line.replace('...', ''))

    const abrupt = reader.start(`${serve} --overload abrupt`)
    await abrupt.ready()
    t.match(
      await typeDuringDelay('delay2000', connectTwice, () => abrupt.logged(/^shed 1 /)),
      /^\d+\n$/,
    )
    await abrupt.stop(t)
  },
)
