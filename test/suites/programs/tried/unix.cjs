// Listens on a Unix socket.
require('node:http').createServer(require('./answer.cjs')).listen('./unix.socket')
