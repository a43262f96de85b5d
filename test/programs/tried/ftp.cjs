// An FTP server. The ports for its data are opened by each process itself.
const { FtpSrv } = require('ftp-srv')
// It finds a free port, lets go of it and opens it again. If another process takes it meanwhile, the client gets no answer.
const first = 10_000 + 100 * require('node:cluster').worker.id
const server = new FtpSrv({
  url: `ftp://127.0.0.1:${process.env.PORT}`,
  pasv_url: '127.0.0.1',
  pasv_min: first,
  pasv_max: first + 99,
  anonymous: true,
})
server.on('login', (_login, resolve) => resolve({ root: __dirname }))
server.listen()
