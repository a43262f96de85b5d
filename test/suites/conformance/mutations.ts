/** Random mutations of HTTP requests, such as buggy or hostile clients and proxies produce. */

import { oneOf, type Random, randomInt } from '../faults/random-lines.js'

/** Applies one random mutation to the text. */
export function mutate(random: Random, text: string): string {
  return random() < 0.3 ? mutateBytes(random, text) : mutateLines(random, text)
}

function mutateBytes(random: Random, text: string): string {
  const at = randomInt(random, 0, text.length)
  const [before, middle, after] = [text.slice(0, at), text.slice(at, at + 3), text.slice(at + 3)]
  return oneOf(random, [
    () => before,
    () => before + middle.slice(1) + after,
    () => before + after,
    () => before + middle + middle + after,
    () => before + [...middle].reverse().join('') + after,
    () => before + oneOf(random, [...' \t\r\n\0:,;/0a\x7f\xff']) + middle + after,
  ])()
}

function mutateLines(random: Random, text: string): string {
  const lines = text.split(/(?<=\n)/)
  const lineIndex = randomInt(random, 0, lines.length - 1)
  const line = lines[lineIndex] as string
  const otherIndex = randomInt(random, 0, lines.length - 1)
  const replaceLine = (...replacements: string[]) =>
    [...lines.slice(0, lineIndex), ...replacements, ...lines.slice(lineIndex + 1)].join('')
  return oneOf(random, [
    () => replaceLine(),
    () => replaceLine(line, line),
    () => replaceLine(line, `${oneOf(random, framingHeaders)}\r\n`),
    () => replaceLine(line, `${oneOf(random, framingHeaders)}\r\n`),
    () => replaceLine(line, `${oneOf(random, framingHeaders)}\r\n`),
    () => replaceLine(line.replace(/\r?\n/, oneOf(random, lineEnds))),
    () => replaceLine(`${oneOf(random, [' ', '\t', '\r\n', '\0'])}${line}`),
    () => replaceLine(line.replace(':', oneOf(random, [' :', '', '::', ': ,', ':\r\n ']))),
    () => replaceLine(line.replace(' ', oneOf(random, ['', '  ', '\t']))),
    () => replaceLine(line.replace(/\d+/, (digits) => oneOf(random, numberVariants(digits)))),
    () => replaceLine(random() < 0.5 ? line.toUpperCase() : line.toLowerCase()),
    () => replaceLine(lines[otherIndex] as string),
  ])()
}

const lineEnds = ['\n', '\r', '\r\r\n', '\n\r', ' \r\n', '\0\r\n']

function numberVariants(digits: string): string[] {
  const decrementedDigits = String(Number(digits) - 1)
  return [
    decrementedDigits,
    `+${digits}`,
    `0${digits}`,
    `${digits}0`,
    `${digits} `,
    `0x${digits}`,
    '',
    '2',
    '9',
  ]
}

const contentLengthValues = [
  '0',
  '5',
  '05',
  '+5',
  '-1',
  '5, 5',
  '5 5',
  '0x5',
  '',
  '5.0',
  '9'.repeat(20),
]
const transferEncodingValues = [
  'chunked',
  'identity',
  'chunked, identity',
  'chunked, chunked',
  'xchunked',
  '',
]

/** Extra headers that affect body framing or the connection. */
const framingHeaders = [
  ...contentLengthValues.map((length) => `Content-Length: ${length}`),
  ...transferEncodingValues.map((coding) => `Transfer-Encoding: ${coding}`),
  ...['close', 'keep-alive', 'Upgrade', ''].map((option) => `Connection: ${option}`),
  'Expect: 100-continue',
  'Upgrade: own',
  'Host: b.example',
]
