// Runs the server that SERVER names as an app.

const { server } = await import(`./${process.env.SERVER}.mjs`)
server.listen(Number(process.env.PORT), '127.0.0.1')
