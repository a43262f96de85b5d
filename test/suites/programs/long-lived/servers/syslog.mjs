// A syslog receiver. It never writes to its clients.

import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { save } from './journal.mjs'

export default function handle(socket) {
  createInterface({ input: socket })
    .on('line', (line) => save(line.split(' ').at(-1)))
    .on('error', () => {})
}

export const server = createServer(handle)
