// A Koa app that responds after reading the whole body.
import Koa from 'koa'
import { echo } from './echo.js'

const app = new Koa()
// Otherwise Koa logs client errors to stderr.
app.silent = true
app.use(async (context) => {
  let length = 0
  for await (const chunk of context.req) length += chunk.length
  context.body = echo(context.req, length)
})
export default app
