// Listens on port 0, so that the system picks a free port.
const server = require('node:http').createServer((_request, response) => response.end('served'))
server.listen(0, '127.0.0.1')
