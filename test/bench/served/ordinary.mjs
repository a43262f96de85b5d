/** An ordinary app: each request queries Redis, waits as for a database, and logs one line. */

import { setTimeout as sleep } from 'node:timers/promises'
import express from 'express'
import Redis from 'ioredis'
import pino from 'pino'
import pinoHttp from 'pino-http'
import { address, reportListening } from './listen.mjs'

const redis = new Redis(Number(process.env.REDIS_PORT), '127.0.0.1')
const app = express()
const { LOG_FILE } = process.env
app.use(LOG_FILE === undefined ? pinoHttp() : pinoHttp({}, pino.destination(LOG_FILE)))
app.get('/', async (_request, response) => {
  const visits = await redis.incr('visits')
  await sleep(10)
  response.json({ visits })
})
app.listen(address, reportListening)
