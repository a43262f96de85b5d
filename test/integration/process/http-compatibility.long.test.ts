/**
 * HTTP in real kids behaves as on a listening server: keep-alive, Upgrade headers and raw socket
 * access.
 */

import { sendRequest } from '../../support/clients/http.js'
import { rawGet } from '../../support/clients/raw-http.js'
import { letTimePass } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { withServer } from '../../support/harness/test-server.js'

/** Whether Node's parser reads the body of an Upgrade request. */
const parsesBodies = Number.parseInt(process.versions.node, 10) >= 26

const connectionClose = 'Connection: close\r\n'

withServer(
  'keep-alive: an exported function gets the long timeout for local proxies',
  httpApp('whence'),
  async (t, served) => {
    const { headers } = await sendRequest(served, {
      path: '/',
      headers: { Connection: 'keep-alive' },
    })
    t.equal(headers['keep-alive'], 'timeout=950')
  },
)

withServer(
  'an h2c Upgrade is ignored even if the module exports upgrade',
  httpApp('repeats'),
  async (t, served) => {
    const upgradeHeaders =
      'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n'
    const head = `POST /it HTTP/1.1\r\nHost: a\r\n${upgradeHeaders}Content-Length: 8\r\n\r\n`
    const expectedResponse = /POST \/it 1\.1 upgrade undefined \[the body\]/
    await t.test(
      'h2c Upgrade: a body in the same packet and a pipelined request are both served',
      async (t) => {
        const { text } = await served.exchange({
          send: `${head}the body${rawGet('/next', connectionClose)}`,
        })
        t.match(text, expectedResponse)
        t.match(text, /GET \/next 1\.1 upgrade undefined \[\]$/)
      },
    )
    await t.test(
      'h2c Upgrade: a body that arrives in pieces is served, and the connection is reusable',
      async (t) => {
        const client = served.client({ send: head })
        await served.until(
          () => served.server.status().kids[0]?.held === 1,
          'the request to take a slot',
        )
        for (const chunk of ['the', ' bo', 'dy']) {
          client.send(chunk)
          await letTimePass(10)
        }
        await client.waitFor(expectedResponse)
        client.send(rawGet('/again', connectionClose))
        t.match((await client.outcome).text, /GET \/again 1\.1 upgrade undefined \[\]$/)
      },
    )
    await t.test(
      'h2c Upgrade: a request pipelined after the body is answered, or the connection is closed',
      async (t) => {
        const client = served.client({ send: `${head}the` })
        await served.until(
          () => served.server.status().kids[0]?.held === 1,
          'the request to take a slot',
        )
        await letTimePass(10)
        client.send(` body${rawGet('/lost')}`)
        await letTimePass(10)
        client.send(rawGet('/next', connectionClose))
        const { text } = await client.outcome
        t.match(text, expectedResponse)
        // Either every request is answered, or `Connection: close` makes the client resend the rest.
        const allResponses = /\[the body\].*GET \/lost .*GET \/next /s
        const singleResponse =
          /^HTTP\/1\.1 200 OK\r\n([^\r]+\r\n)*Connection: close\r\n.*\[the body\]$/s
        t.match(text, parsesBodies ? singleResponse : allResponses)
      },
    )
    await t.test('h2c Upgrade: a request with a chunked body is served', async (t) => {
      const chunkedHead = head.replace('Content-Length: 8', 'Transfer-Encoding: chunked')
      const client = served.client({ send: chunkedHead })
      client.send('4\r\nthe \r\n')
      client.send('4\r\nbody\r\n0\r\n\r\n')
      await client.waitFor(expectedResponse)
      t.equal(served.counters.deaths, 0)
    })
  },
)

withServer(
  'an Upgrade that the module declines is served as an ordinary request',
  httpApp('repeats'),
  async (t, served) => {
    const upgradeHeaders = 'Connection: Upgrade\r\nUpgrade: chess\r\n'
    for (const path of ['/now', '/later']) {
      const client = served.client({ send: rawGet(path, upgradeHeaders) })
      await client.waitFor(new RegExp(`GET ${path} 1\\.1 upgrade undefined \\[\\]$`))
      client.send(rawGet('/again', connectionClose))
      t.match((await client.outcome).text, /GET \/again /)
    }
    const upgradedClient = served.client({
      send: `${rawGet('/', 'Connection: Upgrade\r\nUpgrade: echo\r\n')}hi`,
    })
    await upgradedClient.waitFor(/^HTTP\/1\.1 101 .*\r\n\r\nhi$/s)
    t.equal((await upgradedClient.end()).result, 'ok')
  },
)

withServer(
  "a data listener on a request's socket receives the body",
  httpApp('repeats'),
  async (t, served) => {
    const client = served.client()
    client.send('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\n')
    await served.logged(/^listens to the socket$/)
    client.send('the body')
    await client.waitFor(/heard the body$/)
    t.equal(served.counters.deaths, 0)
  },
)
