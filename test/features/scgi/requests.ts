/** SCGI requests for tests: valid ones, and every kind of invalid one with its error. */

/** The name-value pairs of a header. */
export type Pairs = readonly (readonly [name: string, value: string])[]

const NUL = '\0'

/** Joins names and values, each terminated by a NUL. */
export function encodePairs(pairs: Pairs): string {
  return pairs.map(([name, value]) => `${name}${NUL}${value}${NUL}`).join('')
}

/** Encodes text as a netstring, one byte per character. */
export function netstring(text: string): Buffer {
  return Buffer.from(`${text.length}:${text},`, 'latin1')
}

/** A valid request. CONTENT_LENGTH and SCGI are added at the front. */
export function request(body: string | Buffer = '', env: Record<string, string> = {}): Buffer {
  const bytes = Buffer.from(body)
  const pairs: Pairs = [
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

const length = ['CONTENT_LENGTH', '0'] as const
const version = ['SCGI', '1'] as const
/** The shortest valid header. */
export const minimalHeader = encodePairs([length, version])

function badRequest(title: string, bytes: string | Buffer, reason: RegExp): BadRequest {
  return { title, bytes: Buffer.from(bytes as string, 'latin1'), reason }
}

function badPairs(title: string, pairs: Pairs, reason: RegExp): BadRequest {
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
  badPairs('a name that is empty', [length, version, ['', 'x']], /a name is empty/),
  badPairs('no CONTENT_LENGTH', [version], /CONTENT_LENGTH is not the first/),
  badPairs('CONTENT_LENGTH second', [version, length], /CONTENT_LENGTH is not the first/),
  badPairs('content_length', [['content_length', '0'], version], /is not the first/),
  badPairs('two different CONTENT_LENGTHs', [length, ['CONTENT_LENGTH', '1'], version], /twice/),
  badPairs('two equal CONTENT_LENGTHs', [length, version, length], /twice/),
  badPairs('a repeated name', [length, version, ['A', '1'], ['A', '1']], /twice/),
  badPairs(
    'a repeated __proto__',
    [length, version, ['__proto__', '1'], ['__proto__', '2']],
    /twice/,
  ),
  ...['', '-1', '+1', ' 1', '1 ', '1.0', '1e3', '0x10', '01', '00', 'NaN', 'one', '\u00b2'].map(
    (value) =>
      badPairs(
        `CONTENT_LENGTH ${JSON.stringify(value)}`,
        [['CONTENT_LENGTH', value], version],
        notDecimalError,
      ),
  ),
  badPairs(
    'CONTENT_LENGTH of 2^53',
    [['CONTENT_LENGTH', '9007199254740992'], version],
    /too large/,
  ),
  badPairs(
    'CONTENT_LENGTH of 20 digits',
    [['CONTENT_LENGTH', '9'.repeat(20)], version],
    notDecimalError,
  ),
  badPairs('no SCGI', [length], /header SCGI is missing or not 1/),
  badPairs('SCGI 2', [length, ['SCGI', '2']], /header SCGI is missing or not 1/),
  badPairs('an empty SCGI', [length, ['SCGI', '']], /header SCGI is missing or not 1/),
  badPairs(
    'too many headers',
    [length, version, ...Array.from({ length: 255 }, (_, i) => [`H${i}`, ''] as const)],
    /more than 256 headers/,
  ),
]
