/** How the client of a real SCGI kid can tell a complete response from one that was cut. */

import type { Test } from 'tap'
import { request } from '../../support/clients/scgi-requests.js'
import { Client, resolveEndpoint } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { letTimePass } from '../../support/harness/processes.js'
import {
  handlerOptions,
  type ServerOptions,
  withServer,
} from '../../support/harness/test-server.js'

const options = {
  ...handlerOptions('cuts-scgi'),
  protocol: 'scgi',
  kids: 1,
  restartDelay: 0,
  unfinished: true,
  mayLog: [/./],
} as const

const requestFor = (how: string, body = '') => request(body, { REQUEST_URI: how }).toString()

const kinds: Record<string, (t: Test) => ServerOptions> = {
  SCGI: () => options,
  'blocking SCGI': () => ({ ...options, blocking: 'on' }),
  'SCGI over TLS': (t) => {
    const { cert, key } = makeCertificate(shortTempDirectory(t))
    return { ...options, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key }
  },
}

for (const [kind, createOptions] of Object.entries(kinds)) {
  withServer(
    `${kind}: an incomplete response is reset, and a complete one is not`,
    (t) => ({ ...createOptions(t), connectionTimeout: 3_000 }),
    async (t, served) => {
      const endpoint = { ...resolveEndpoint(served), secure: kind.endsWith('TLS') }
      t.equal((await new Client(endpoint, { send: requestFor('returns') }).outcome).result, 'ok')
      for (const how of ['throws', 'crashes', 'is killed', 'times out', 'is drained']) {
        const client = new Client(endpoint, { send: requestFor(how, 'x').slice(0, -1) })
        // Node.js reports bytes and a reset that arrive together as bytes and EOF.
        await client.waitFor(/half$/)
        client.send('x')
        t.equal((await client.outcome).result, 'reset', `the handler ${how}`)
      }
    },
  )
}

withServer(
  'SCGI: a response that ends just before an exit is not reset',
  options,
  async (t, served) => {
    const client = served.client({ send: requestFor('exits') })
    await client.connected
    client.socket.pause()
    await served.until(() => served.counters.deaths === 1)
    // A write shows a reset even if it has arrived together with the response.
    t.error(await new Promise<Error | null | undefined>((done) => client.socket.write('x', done)))
    await client.drop()
  },
)

for (const blocking of ['off', 'on'] as const) {
  withServer(
    `SCGI with blocking ${blocking}: kid.gone fires for a FIN well after the request`,
    { ...options, blocking, unfinished: false, mayLog: [] },
    async (t, served) => {
      for (const [at, body] of ['', 'unread'].entries()) {
        const client = served.client({ send: requestFor('waits', body) })
        await served.logged(/^it waits$/, at + 1)
        await letTimePass(400)
        await client.drop()
        await served.logged(/^its client has gone$/, at + 1)
      }
      const { text } = await served.exchange({ send: requestFor('returns'), halfClose: true })
      t.match(text, /half$/, 'a client that half-closes with its request is served')
    },
  )
}
