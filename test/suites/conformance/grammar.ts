/**
 * Generates random requests from the HTTP/1 grammar (RFC 9110 and 9112), with every kind of body
 * framing.
 */

import { shuffle } from '../../../src/tools/herd/statistics/random.js'
import { oneOf, type Random, randomInt } from '../faults/random-lines.js'

/** Generates one request as a latin1 string. */
export function randomRequest(random: Random): string {
  const [method, target] =
    random() < 0.95 ? [oneOf(random, methods), randomPath(random)] : randomSpecialTarget(random)
  const version = random() < 0.85 ? '1.1' : '1.0'
  const { fields, text } = randomBody(random)
  const allFields = [
    ...(version === '1.1' || random() < 0.5 ? ['Host: a.example'] : []),
    ...(random() < 0.4 ? randomConnectionHeaders(random) : []),
    ...(random() < 0.3 ? [oneOf(random, miscHeaders)] : []),
    ...fields,
  ]
  const head = shuffle(allFields, random).map((field) => `${varyWhitespace(random, field)}\r\n`)
  // A server should ignore an empty line before a request.
  const leadingCrlf = random() < 0.03 ? '\r\n' : ''
  return `${leadingCrlf}${method} ${target} HTTP/${version}\r\n${head.join('')}\r\n${text}`
}

const methods = [
  'GET',
  'GET',
  'GET',
  'GET',
  'POST',
  'POST',
  'POST',
  'HEAD',
  'PUT',
  'DELETE',
  'OPTIONS',
  'PATCH',
  'TRACE',
  'PROPFIND',
  'QUERY',
  'get',
  'NONE',
]

function randomPath(random: Random): string {
  return oneOf(random, ['/', '/', '/a/b', '/?a=b&c', '/%00', '//a', '/a;b', 'http://a.example/b'])
}

/** Methods with a special form of request target. */
function randomSpecialTarget(random: Random): readonly [method: string, target: string] {
  return oneOf(random, [
    ['OPTIONS', '*'],
    ['CONNECT', 'a.example:443'],
  ])
}

/** Headers that control keep-alive and protocol upgrades. */
function randomConnectionHeaders(random: Random): readonly string[] {
  return oneOf(random, [
    ['Connection: close'],
    ['Connection: Close'],
    ['Connection: keep-alive'],
    ['Connection: keep-alive', 'Keep-Alive: timeout=1, max=1'],
    ['Connection: x-own, close', 'X-Own: a'],
    ['Connection: keep-alive, close'],
    ['Connection: close', 'Connection: keep-alive'],
    ['Connection: Upgrade', 'Upgrade: websocket'],
    ['Connection: upgrade, close', 'Upgrade: own/1'],
    ['Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c', 'HTTP2-Settings: AAMAAABkAAQAAP__'],
    ['Upgrade: websocket'],
  ])
}

const miscHeaders = [
  'Accept: */*',
  'User-Agent: a (b "c")',
  'X-Empty:',
  "!#$%&'*+-.^_`|~1: a",
  'X-Latin: caf\xe9',
  'X-Tab: a\tb',
  'TE: trailers',
  `X-Long: ${'x'.repeat(2_000)}`,
  'Expect: 200-ok',
]

interface Body {
  readonly fields: readonly string[]
  readonly text: string
}

function randomBody(random: Random): Body {
  const roll = random()
  if (roll < 0.4) return { fields: [], text: '' }
  const expectHeaders = random() < 0.15 ? ['Expect: 100-continue'] : []
  const size = randomInt(random, 0, 20)
  if (roll < 0.7)
    return { fields: [`Content-Length: ${size}`, ...expectHeaders], text: randomData(random, size) }
  const trailers = random() < 0.2 ? ['X-Sum: 1'] : []
  const trailerHeader = trailers.length > 0 && random() < 0.5 ? ['Trailer: X-Sum'] : []
  const coding = random() < 0.9 ? 'chunked' : oneOf(random, ['Chunked', 'gzip, chunked'])
  return {
    fields: [`Transfer-Encoding: ${coding}`, ...trailerHeader, ...expectHeaders],
    text: `${randomChunks(random)}${trailers.map((field) => `${field}\r\n`).join('')}\r\n`,
  }
}

/** A chunked body, including the final empty chunk. */
function randomChunks(random: Random): string {
  let text = ''
  for (let chunksLeft = randomInt(random, 0, 3); chunksLeft > 0; chunksLeft--) {
    const size = randomInt(random, 1, 20)
    const hex = random() < 0.5 ? size.toString(16) : size.toString(16).toUpperCase()
    text += `${random() < 0.1 ? '00' : ''}${hex}${randomChunkExtension(random)}\r\n${randomData(random, size)}\r\n`
  }
  return `${text}${random() < 0.1 ? '000' : '0'}${randomChunkExtension(random)}\r\n`
}

function randomChunkExtension(random: Random): string {
  return random() < 0.9 ? '' : oneOf(random, [';a', ';a=b', ';a="b c"', ';a;b="\\""', ' ; a = b'])
}

/** Body data of the given size. Some of it looks like request framing. */
function randomData(random: Random, size: number): string {
  const pattern = oneOf(random, ['x', '\r\n', '0\r\n\r\n', 'GET / HTTP/1.1\r\n\r\n', '\0\xff'])
  return pattern.repeat(size).slice(0, size)
}

/** Sometimes varies the whitespace around a header value. */
function varyWhitespace(random: Random, field: string): string {
  if (random() < 0.9) return field
  const [before, after] = [oneOf(random, ['', ' ', '\t', '  ']), oneOf(random, ['', ' ', '\t'])]
  return field.replace(/: ?/, `:${before}`) + after
}
