// An FTP server. Each process opens its own passive-mode data ports.
const { FtpSrv } = require('ftp-srv')
// Give each process its own range: ftp-srv probes a port, closes it and reopens it, and the client
// hangs if another process takes it in between.
const firstPassivePort = 10_000 + 100 * require('node:cluster').worker.id
const server = new FtpSrv({
  url: `ftp://127.0.0.1:${process.env.PORT}`,
  pasv_url: '127.0.0.1',
  pasv_min: firstPassivePort,
  pasv_max: firstPassivePort + 99,
  anonymous: true,
})
server.on('login', (_login, resolve) => resolve({ root: __dirname }))
server.listen()
