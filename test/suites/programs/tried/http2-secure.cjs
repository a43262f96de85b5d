// An HTTP/2 server with TLS and HTTP/1 fallback.
const { readFileSync } = require('node:fs')
const pem = readFileSync('localhost.pem')
require('node:http2')
  .createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (_request, response) => {
    setTimeout(() => response.end('served'), 5)
  })
  .listen(process.env.PORT)
