// Counts each visitor's requests in the memory store of express-session.

import express from 'express'
import session from 'express-session'

express()
  .use(session({ secret: 'the same in every kid', resave: false, saveUninitialized: true }))
  .get('/', (request, response) => {
    request.session.views = (request.session.views ?? 0) + 1
    response.json({ views: request.session.views, pid: process.pid })
  })
  .listen(0, '127.0.0.1')
