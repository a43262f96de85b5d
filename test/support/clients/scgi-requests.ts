/** SCGI requests for tests: valid ones, and every kind of invalid one with its error. */

/** The name-value pairs of a header. */
export type HeaderPairs = readonly (readonly [name: string, value: string])[]

const NUL = '\0'

/** Joins names and values, each terminated by a NUL. */
export function encodePairs(pairs: HeaderPairs): string {
  return pairs.map(([name, value]) => `${name}${NUL}${value}${NUL}`).join('')
}

/** Encodes text as a netstring, one byte per character. */
export function netstring(text: string): Buffer {
  return Buffer.from(`${text.length}:${text},`, 'latin1')
}

/** A valid request. CONTENT_LENGTH and SCGI are added at the front. */
export function request(body: string | Buffer = '', env: Record<string, string> = {}): Buffer {
  const bytes = Buffer.from(body)
  const pairs: HeaderPairs = [
    ['CONTENT_LENGTH', String(bytes.length)],
    ['SCGI', '1'],
    ...Object.entries(env),
  ]
  return Buffer.concat([netstring(encodePairs(pairs)), bytes])
}

export interface BadRequest {
  readonly title: string
  readonly bytes: Buffer
  readonly reason: RegExp
}

const contentLengthPair = ['CONTENT_LENGTH', '0'] as const
const scgiVersionPair = ['SCGI', '1'] as const
/** The shortest valid header. */
export const minimalHeader = encodePairs([contentLengthPair, scgiVersionPair])

function badRequest(title: string, bytes: string | Buffer, reason: RegExp): BadRequest {
  return { title, bytes: Buffer.from(bytes as string, 'latin1'), reason }
}

function badPairs(title: string, pairs: HeaderPairs, reason: RegExp): BadRequest {
  return badRequest(title, netstring(encodePairs(pairs)), reason)
}

const noLengthError = /does not begin with a length and a colon/
const notDecimalError = /CONTENT_LENGTH is not a decimal number/

/** Requests that are rejected from their header alone. A bad length is rejected before its end. */
export const badRequests: readonly BadRequest[] = [
  badRequest('no colon', 'GET / HTTP/1.0\r\n\r\n', noLengthError),
  badRequest('a length without a colon', '24CONTENT_LENGTH', noLengthError),
  badRequest('a colon without a length', ':,', noLengthError),
  badRequest('a length of 99999999999', '99999999999:', /longer than 65536 bytes/),
  badRequest('a length that never ends', '1'.repeat(1000), /longer than 65536 bytes/),
  badRequest('a length just too large', '65537', /longer than 65536 bytes/),
  badRequest('a negative length', '-', noLengthError),
  badRequest('a length with a plus', '+24:', noLengthError),
  badRequest('a length with a blank', ' 24:', noLengthError),
  badRequest('a hexadecimal length', '0x18:', /leading zero|does not begin/),
  badRequest('a length with a leading zero', '007:', /leading zero/),
  badRequest('two zeros', '00', /leading zero/),
  badRequest('no comma', `${minimalHeader.length}:${minimalHeader};`, /not end with a comma/),
  badRequest(
    'a length one too small',
    `${minimalHeader.length - 1}:${minimalHeader},`,
    /not end with a comma/,
  ),
  badRequest(
    'a length one too large',
    `${minimalHeader.length + 1}:${minimalHeader},,`,
    /last name does not end in a NUL/,
  ),
  badRequest('nothing at all in the netstring', '0:,', /CONTENT_LENGTH is missing/),
  badRequest(
    'an odd number of strings',
    netstring(`${minimalHeader}ODD\0`),
    /last value is missing/,
  ),
  badRequest('no NUL', netstring('CONTENT_LENGTH 0 SCGI 1'), /last name does not end in a NUL/),
  badRequest(
    'no NUL at the end',
    netstring(minimalHeader.slice(0, -1)),
    /last value is missing or does not end/,
  ),
  badPairs(
    'a name that is empty',
    [contentLengthPair, scgiVersionPair, ['', 'x']],
    /a name is empty/,
  ),
  badPairs('no CONTENT_LENGTH', [scgiVersionPair], /CONTENT_LENGTH is not the first/),
  badPairs(
    'CONTENT_LENGTH second',
    [scgiVersionPair, contentLengthPair],
    /CONTENT_LENGTH is not the first/,
  ),
  badPairs('content_length', [['content_length', '0'], scgiVersionPair], /is not the first/),
  badPairs(
    'two different CONTENT_LENGTHs',
    [contentLengthPair, ['CONTENT_LENGTH', '1'], scgiVersionPair],
    /twice/,
  ),
  badPairs(
    'two equal CONTENT_LENGTHs',
    [contentLengthPair, scgiVersionPair, contentLengthPair],
    /twice/,
  ),
  ...['', '-1', '+1', ' 1', '1 ', '1.0', '1e3', '0x10', '01', '00', 'NaN', 'one', '\u00b2'].map(
    (value) =>
      badPairs(
        `CONTENT_LENGTH ${JSON.stringify(value)}`,
        [['CONTENT_LENGTH', value], scgiVersionPair],
        notDecimalError,
      ),
  ),
  badPairs(
    'CONTENT_LENGTH of 2^53',
    [['CONTENT_LENGTH', '9007199254740992'], scgiVersionPair],
    /too large/,
  ),
  badPairs(
    'CONTENT_LENGTH of 20 digits',
    [['CONTENT_LENGTH', '9'.repeat(20)], scgiVersionPair],
    notDecimalError,
  ),
  badPairs('no SCGI', [contentLengthPair], /header SCGI is missing or not 1/),
  badPairs('SCGI 2', [contentLengthPair, ['SCGI', '2']], /header SCGI is missing or not 1/),
  badPairs('an empty SCGI', [contentLengthPair, ['SCGI', '']], /header SCGI is missing or not 1/),
  badPairs(
    'too many headers',
    [
      contentLengthPair,
      scgiVersionPair,
      ...Array.from({ length: 255 }, (_, i) => [`H${i}`, ''] as const),
    ],
    /more than 256 headers/,
  ),
]
