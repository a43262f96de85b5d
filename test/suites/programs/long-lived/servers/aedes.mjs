// An MQTT broker.

import { createServer } from 'node:net'
import { Aedes } from 'aedes'
import { save } from './journal.mjs'

const broker = await Aedes.createBroker()
broker.on('publish', ({ payload }, client) => client && save(payload))

export const server = createServer(broker.handle)

export default function handle(socket, kid) {
  const end = () => socket.end()
  kid.signal.addEventListener('abort', end)
  socket.once('close', () => kid.signal.removeEventListener('abort', end))
  broker.handle(socket)
}
