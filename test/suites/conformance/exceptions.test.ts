/** Tests which differences between plain Node.js and preforkd count as intentional. */

import t from 'tap'
import { explainDifference } from './exceptions.js'
import type { ProbeResponse } from './send.js'

t.test(
  "conformance exceptions: cover preforkd's intentional 400 responses and nothing else",
  async (t) => {
    const servedResponse: ProbeResponse = { text: 'HTTP/1.1 200 OK\r\n\r\nserved', end: 'open' }
    const refusedResponse: ProbeResponse = {
      text: 'HTTP/1.1 400 Bad Request\r\n\r\n',
      end: 'closed',
    }
    const explainProbe = (text: string, ours = refusedResponse) => {
      const probe = { source: 'here', name: 'made up', parts: [Buffer.from(text, 'latin1')] }
      return explainDifference(probe, servedResponse, ours)?.name
    }
    const twoHosts = 'GET / HTTP/1.1\r\nHost: a\r\nhost: b\r\n\r\n'
    t.equal(explainProbe(twoHosts), 'two Host headers')
    t.equal(explainProbe('GET /\r\n\r\n'), undefined, 'HTTP/0.9')
    t.equal(explainProbe('GET / HTTP/1.1\r\nHost: a\r\n\r\n'), undefined)
    t.equal(
      explainProbe(`${'GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2)}`),
      undefined,
      'two requests with one Host header each',
    )
    const servedThenRefused = {
      ...refusedResponse,
      text: servedResponse.text + refusedResponse.text,
    }
    t.equal(
      explainProbe(twoHosts, servedThenRefused),
      'two Host headers',
      'rejected after an earlier response',
    )
    const silentClose = { ...refusedResponse, text: servedResponse.text }
    t.equal(
      explainProbe(twoHosts, silentClose),
      'two Host headers',
      'closed silently after an earlier response',
    )
    t.equal(
      explainProbe(twoHosts, { ...refusedResponse, text: '' }),
      undefined,
      'closed without any response',
    )
    t.equal(explainProbe(twoHosts, { ...refusedResponse, end: 'open' }), undefined)
    t.equal(
      explainProbe(twoHosts, { ...refusedResponse, text: `else${refusedResponse.text}` }),
      undefined,
    )
    t.equal(
      explainProbe(twoHosts, {
        ...refusedResponse,
        text: refusedResponse.text + servedResponse.text,
      }),
      undefined,
    )
  },
)
