/** Random mutations of HTTP requests, such as buggy or hostile clients and proxies produce. */

import { between, oneOf, type Random } from '../faults/words.js'

/** Applies one random mutation to the text. */
export function changed(random: Random, text: string): string {
  return random() < 0.3 ? withBytesChanged(random, text) : withLinesChanged(random, text)
}

function withBytesChanged(random: Random, text: string): string {
  const at = between(random, 0, text.length)
  const [before, some, after] = [text.slice(0, at), text.slice(at, at + 3), text.slice(at + 3)]
  return oneOf(random, [
    () => before,
    () => before + some.slice(1) + after,
    () => before + after,
    () => before + some + some + after,
    () => before + [...some].reverse().join('') + after,
    () => before + oneOf(random, [...' \t\r\n\0:,;/0a\x7f\xff']) + some + after,
  ])()
}

function withLinesChanged(random: Random, text: string): string {
  const lines = text.split(/(?<=\n)/)
  const at = between(random, 0, lines.length - 1)
  const line = lines[at] as string
  const other = between(random, 0, lines.length - 1)
  const put = (...instead: string[]) =>
    [...lines.slice(0, at), ...instead, ...lines.slice(at + 1)].join('')
  return oneOf(random, [
    () => put(),
    () => put(line, line),
    () => put(line, `${oneOf(random, framing)}\r\n`),
    () => put(line, `${oneOf(random, framing)}\r\n`),
    () => put(line, `${oneOf(random, framing)}\r\n`),
    () => put(line.replace(/\r?\n/, oneOf(random, lineEnds))),
    () => put(`${oneOf(random, [' ', '\t', '\r\n', '\0'])}${line}`),
    () => put(line.replace(':', oneOf(random, [' :', '', '::', ': ,', ':\r\n ']))),
    () => put(line.replace(' ', oneOf(random, ['', '  ', '\t']))),
    () => put(line.replace(/\d+/, (digits) => oneOf(random, numbers(digits)))),
    () => put(random() < 0.5 ? line.toUpperCase() : line.toLowerCase()),
    () => put(lines[other] as string),
  ])()
}

const lineEnds = ['\n', '\r', '\r\r\n', '\n\r', ' \r\n', '\0\r\n']

function numbers(digits: string): string[] {
  const less = String(Number(digits) - 1)
  return [less, `+${digits}`, `0${digits}`, `${digits}0`, `${digits} `, `0x${digits}`, '', '2', '9']
}

const lengths = ['0', '5', '05', '+5', '-1', '5, 5', '5 5', '0x5', '', '5.0', '9'.repeat(20)]
const codings = ['chunked', 'identity', 'chunked, identity', 'chunked, chunked', 'xchunked', '']

/** Extra headers that affect body framing or the connection. */
const framing = [
  ...lengths.map((length) => `Content-Length: ${length}`),
  ...codings.map((coding) => `Transfer-Encoding: ${coding}`),
  ...['close', 'keep-alive', 'Upgrade', ''].map((option) => `Connection: ${option}`),
  ...['Expect: 100-continue', 'Upgrade: own', 'Host: b.example'],
]
