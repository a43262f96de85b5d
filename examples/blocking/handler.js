// A line-based server with a blocking handler. Start it with:
//
//   npx preforkd --blocking on --handler examples/blocking/handler.js
//
// Then run `nc 127.0.0.1 8000` in another terminal, and type `help`.

import { execFileSync } from 'node:child_process'

/** @type {Record<string, (words: string) => string>} */
const commands = {
  help: () => `commands: ${Object.keys(commands).join(', ')}, or nothing to leave`,
  echo: (words) => words,
  /** Waits for a child process. In an event-driven server, this would stall every other client. */
  uptime: () => execFileSync('uptime', { encoding: 'utf8' }).trim(),
  /** CPU-bound. The other kids keep serving. */
  primes: (words) => `${countPrimes(Math.min(Number(words) || 0, 10_000_000))} primes`,
}

/**
 * @param {import('preforkd/blocking').BlockingConnection} connection
 * @param {import('preforkd').Kid} kid
 */
export default function handle(connection, kid) {
  for (let line = connection.readLine(); line; line = connection.readLine()) {
    kid.label(line)
    const [name, ...words] = line.split(' ')
    const command = Object.hasOwn(commands, name) ? commands[name] : commands.help
    connection.write(`${command(words.join(' '))}\n`)
  }
}

/** @param {number} most */
function countPrimes(most) {
  const composite = new Uint8Array(most + 1)
  let count = 0
  for (let i = 2; i <= most; i++) {
    if (composite[i]) continue
    count++
    for (let multiple = i * i; multiple <= most; multiple += i) composite[multiple] = 1
  }
  return count
}
