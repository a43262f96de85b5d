/** HTTP in real kids, where a server that listens by itself would do no other: what apps set, what clients offer, how requests come. */

import { ask } from '../clients/http.js'
import { get } from '../features/http/serving.js'
import { pass } from '../harness/processes.js'
import { withServer } from '../harness/served.js'
import { httpApp } from './usual.js'

/** Whether Node.js reads the body of a request that offers another protocol. */
const parsesBodies = Number.parseInt(process.versions.node, 10) >= 26

const closes = 'Connection: close\r\n'

withServer(
  'a function has no keepAliveTimeout of its own, and a proxy near by is to close the connection',
  httpApp('whence'),
  async (t, served) => {
    const { headers } = await ask(served, { path: '/', headers: { Connection: 'keep-alive' } })
    t.equal(headers['keep-alive'], 'timeout=650')
  },
)

withServer(
  'an offer of HTTP/2 is ignored, with upgrade exported',
  httpApp('repeats'),
  async (t, served) => {
    const offer =
      'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n'
    const head = `POST /it HTTP/1.1\r\nHost: a\r\n${offer}Content-Length: 8\r\n\r\n`
    const answer = /POST \/it 1\.1 upgrade undefined \[the body\]/
    await t.test('with a body in the same packet, and a request behind it', async (t) => {
      const { text } = await served.ask({ send: `${head}the body${get('/next', closes)}` })
      t.match(text, answer)
      t.match(text, /GET \/next 1\.1 upgrade undefined \[\]$/)
    })
    await t.test('with a body that comes bit by bit', async (t) => {
      const client = served.client({ send: head })
      await served.until(() => served.server.status().kids[0]?.held === 1, 'its request')
      for (const bit of ['the', ' bo', 'dy']) {
        client.say(bit)
        await pass(10)
      }
      await client.heard(answer)
      client.say(get('/again', closes))
      t.match((await client.outcome).text, /GET \/again 1\.1 upgrade undefined \[\]$/)
    })
    await t.test('with a request behind the last bit of a body', async (t) => {
      const client = served.client({ send: `${head}the` })
      await served.until(() => served.server.status().kids[0]?.held === 1, 'its request')
      await pass(10)
      client.say(` body${get('/lost')}`)
      await pass(10)
      client.say(get('/next', closes))
      const { text } = await client.outcome
      t.match(text, answer)
      // Either each request is answered, or the client hears that it must send the others again.
      const all = /\[the body\].*GET \/lost .*GET \/next /s
      const one = /^HTTP\/1\.1 200 OK\r\n([^\r]+\r\n)*Connection: close\r\n.*\[the body\]$/s
      t.match(text, parsesBodies ? one : all)
    })
    await t.test('with a body in chunks', async (t) => {
      const chunked = head.replace('Content-Length: 8', 'Transfer-Encoding: chunked')
      const client = served.client({ send: chunked })
      client.say('4\r\nthe \r\n')
      client.say('4\r\nbody\r\n0\r\n\r\n')
      await client.heard(answer)
      t.equal(served.counters.deaths, 0)
    })
  },
)

withServer(
  'an upgrade that the module declines, by returning false, is answered as a plain request',
  httpApp('repeats'),
  async (t, served) => {
    const offer = 'Connection: Upgrade\r\nUpgrade: chess\r\n'
    for (const path of ['/now', '/later']) {
      const client = served.client({ send: get(path, offer) })
      await client.heard(new RegExp(`GET ${path} 1\\.1 upgrade undefined \\[\\]$`))
      client.say(get('/again', closes))
      t.match((await client.outcome).text, /GET \/again /)
    }
    const taken = served.client({
      send: `${get('/', 'Connection: Upgrade\r\nUpgrade: echo\r\n')}hi`,
    })
    await taken.heard(/^HTTP\/1\.1 101 .*\r\n\r\nhi$/s)
    t.equal((await taken.end()).result, 'ok')
  },
)

withServer(
  'a listener for data on the socket of a request hears its body',
  httpApp('repeats'),
  async (t, served) => {
    const client = served.client()
    client.say('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 8\r\n\r\n')
    await served.logged(/^listens to the socket$/)
    client.say('the body')
    await client.heard(/heard the body$/)
    t.equal(served.counters.deaths, 0)
  },
)
