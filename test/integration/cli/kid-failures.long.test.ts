/** `ctl kids` shows each kid's failures, in every way to serve that counts them. */

import { writeFileSync } from 'node:fs'
import t from 'tap'
import { request as scgiRequest } from '../../support/clients/scgi-requests.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { runForStdout, startServer } from '../../support/harness/run.js'

interface Kid {
  readonly served: number
  readonly failed?: number
  readonly requests?: { readonly total: number }
}

/** A kid throws for its first two clients, and serves the later ones. */
const prelude = `let count = 0; const reply = (out, text) => { if (++count <= 2) throw new Error('broken'); out.end(text) }`
const httpRequest = 'GET / HTTP/1.0\r\n\r\n'

// biome-ignore format: one per line
const rows = [
  ['an HTTP app', [], `require('http').createServer((_, out) => { out.statusCode = [500, 503, 404][count++]; out.end() }).listen(0)`, httpRequest, 2],
  ['an HTTP handler', ['--protocol', 'http', '--handler'], 'module.exports = (_, out) => reply(out)', httpRequest, 2],
  ['an SCGI handler', ['--protocol', 'scgi', '--handler'], `module.exports = (_, __, out) => reply(out, 'Status: 200 OK\\r\\n\\r\\n')`, scgiRequest().toString(), 2],
  ['a TCP handler', ['--handler'], `module.exports = (socket) => reply(socket, 'ok')`, 'hello', 2],
  ['a TCP app', [], `require('net').createServer((socket) => socket.resume().end()).listen(0)`, 'hello', undefined],
] as const

for (const [name, flags, code, send, expected] of rows) {
  t.test(`ctl kids: ${name} shows ${expected ?? 'no count of'} failures`, async (t) => {
    const cwd = shortTempDirectory(t)
    writeFileSync(`${cwd}/code.cjs`, `${prelude}\n${code}`)
    const control = ['--control', `${cwd}/control`]
    const server = await startServer(t, [...control, ...flags, 'code.cjs'], { cwd })
    const ctl = (...args: string[]) => runForStdout(t, ['ctl', ...args, ...control])
    for (let count = 0; count < 3; count++) await server.exchange({ send })
    let kid: Kid | undefined
    await waitUntil(async () => {
      kid = JSON.parse(await ctl('kids', '--json'))[0]
      return (name.includes('TCP') ? kid?.served : kid?.requests?.total) === 3
    }, 'all clients to be counted')
    t.equal(kid?.failed, expected)
    t.match(await ctl('kids'), expected ? /oldest +failed +label\n.* 2\n/ : /oldest +label\n/)
    await server.stop(t)
  })
}
