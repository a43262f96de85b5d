// A hapi server.
const { server } = require('@hapi/hapi')
const app = server({ port: process.env.PORT, host: 'localhost' })
app.route({ method: 'GET', path: '/', handler: () => 'served' })
app.start()
