// An HTTP app that uses the library LIBRARY in each request, and answers with its pid.
// With CLOSES, it closes the library on SIGTERM.
const { once } = require('node:events')

const host = '127.0.0.1'
const port = Number(process.env.DATABASE_PORT)

const libraries = {
  async mongodb() {
    const client = await require('mongodb').MongoClient.connect(`mongodb://${host}:${port}`)
    const visits = client.db('app').collection('visits')
    return { use: () => visits.insertOne({}), close: () => client.close() }
  },
  async 'node-cron'() {
    const task = require('node-cron').schedule('*/5 * * * * *', () => {})
    return { use: () => task.getStatus(), close: () => task.stop() }
  },
  async mysql2() {
    const pool = require('mysql2/promise').createPool({ host, port, user: 'root', maxIdle: 2 })
    return { use: () => pool.query('SELECT 1'), close: () => pool.end() }
  },
  async pg() {
    const pool = new (require('pg').Pool)({ host, port, user: 'postgres' })
    return { use: () => pool.query('SELECT 1'), close: () => pool.end() }
  },
  async bullmq() {
    const { Queue, Worker } = require('bullmq')
    const options = { connection: { host, port } }
    const name = `jobs-${process.pid}`
    const queue = new Queue(name, options)
    const worker = new Worker(name, async () => {}, options)
    const use = () => Promise.all([once(worker, 'completed'), queue.add('visit', {})])
    // Otherwise the first client races with the worker's first timer, which is a known issue.
    await use()
    return { use, close: () => Promise.all([worker.close(), queue.close()]) }
  },
}

libraries[process.env.LIBRARY]().then(({ use, close }) => {
  const server = require('node:http').createServer(async (_, response) => {
    await use()
    response.end(`${process.pid}`)
  })
  server.listen(Number(process.env.PORT), host)
  if (process.env.CLOSES) process.once('SIGTERM', () => server.close(close))
})
