// A plain Express app, which knows nothing of preforkd. Start it with:
//
//   npx preforkd --kids 2 examples/express/app.js
//
// Then, in another terminal:
//
//   curl http://127.0.0.1:8000/hello/Ada

import express from 'express'

const app = express()

app.get('/hello/:name', (request, response) => {
  response.json({ hello: request.params.name, pid: process.pid })
})

app.listen(Number(process.env.PORT ?? 8000), '127.0.0.1')
