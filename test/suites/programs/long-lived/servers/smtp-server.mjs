// A mail server with implicit TLS, behind the PROXY protocol. The record is the subject.

import { readFileSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { SMTPServer } from 'smtp-server'
import { processAndSave } from './journal.mjs'

const pem = readFileSync('localhost.pem')

export const server = new SMTPServer({
  secure: true,
  key: pem,
  cert: pem,
  authOptional: true,
  disableReverseLookup: true,
  onConnect({ remoteAddress }, answer) {
    answer(remoteAddress === '192.0.2.7' ? null : new Error(`${remoteAddress} is the proxy`))
  },
  async onData(stream, _session, answer) {
    await processAndSave(/^Subject: (\S+)/m.exec(await text(stream))[1])
    answer()
  },
})
server.on('error', () => {})

export default function handle(socket) {
  server.server.emit('connection', socket)
}
