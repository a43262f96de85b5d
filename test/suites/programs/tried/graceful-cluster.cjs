// On SIGTERM the primary signals its workers, which destroy their idle connections at once.
const { createServer } = require('node:http')
const { GracefulCluster, GracefulServer } = require('graceful-cluster')

GracefulCluster.start({
  workersCount: 2,
  serverFunction() {
    const server = createServer(require('./answer.cjs')).listen(process.env.PORT, '127.0.0.1')
    new GracefulServer({ server })
  },
})
