// The primary serves, and a pool of cluster workers that never listen computes each answer.
const cluster = require('node:cluster')
const { createServer } = require('node:http')
const { ClusterWorker, FixedClusterPool } = require('poolifier')

if (cluster.isPrimary) {
  const pool = new FixedClusterPool(2, __filename)
  createServer(async (_request, response) => {
    response.end(await pool.execute('SERVED'))
  }).listen(process.env.PORT, '127.0.0.1')
} else {
  new ClusterWorker((text) => text.toLowerCase())
}
