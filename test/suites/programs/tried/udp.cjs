// Binds a UDP socket in addition to its HTTP server.
require('node:dgram')
  .createSocket('udp4')
  .bind(0, () => require('./http.cjs'))
