// A mail server that offers STARTTLS.
const { readFileSync } = require('node:fs')
const { SMTPServer } = require('smtp-server')
const pem = readFileSync('localhost.pem')
const server = new SMTPServer({
  key: pem,
  cert: pem,
  authOptional: true,
  onData(stream, _session, answer) {
    stream.resume().on('end', () => answer(null, 'served'))
  },
})
server.on('error', () => {})
server.listen(process.env.PORT)
