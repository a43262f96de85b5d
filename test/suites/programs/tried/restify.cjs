// A restify server.
const server = require('restify').createServer()
server.get('/', (_request, response, next) => {
  response.sendRaw(200, 'served')
  next()
})
server.listen(process.env.PORT)
