// A Polka app.
require('polka')()
  .get('/', (_request, response) => response.end('served'))
  .listen(process.env.PORT)
