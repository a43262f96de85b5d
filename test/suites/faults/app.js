// A program that calls listen() and is unaware of preforkd. Its arguments are the path of a fault
// handler and its protocol.

import { createServer as createHttpServer } from 'node:http'
import { createServer } from 'node:net'
import { pathToFileURL } from 'node:url'

const [path, protocol] = process.argv.slice(2)
const { default: handle } = await import(pathToFileURL(path))
const kid = { label() {} }
const server =
  protocol === 'http' ? createHttpServer(handle) : createServer((socket) => handle(socket, kid))
server.listen(0, '127.0.0.1')
