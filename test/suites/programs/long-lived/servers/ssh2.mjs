// An SSH server. Whatever the command is, it saves each line of the input, and echoes it.

import { createInterface } from 'node:readline'
import ssh2 from 'ssh2'
import { processAndSave } from './journal.mjs'

function saveLines(stream) {
  createInterface({ input: stream }).on('line', async (line) => {
    await processAndSave(line)
    stream.write(`${line}\n`)
  })
}

const hostKeys = [ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 }).private]

export const server = new ssh2.Server({ hostKeys }, (client) => {
  client
    .on('error', () => {})
    .on('authentication', (attempt) => attempt.accept())
    .on('session', (accept) => accept().on('exec', (start) => saveLines(start())))
})

export default function handle(socket) {
  server.injectSocket(socket)
}
