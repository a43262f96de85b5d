// A Koa app.
const Koa = require('koa')
const app = new Koa()
app.use(async (context) => {
  context.body = 'served'
})
app.listen(process.env.PORT)
