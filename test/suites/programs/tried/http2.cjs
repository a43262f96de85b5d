// A cleartext HTTP/2 server.
require('node:http2')
  .createServer((_request, response) => setTimeout(() => response.end('served'), 5))
  .listen(process.env.PORT)
