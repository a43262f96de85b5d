// Each request waits for the primary, which counts the points of all workers.
const cluster = require('node:cluster')
const { createServer } = require('node:http')
const { RateLimiterCluster, RateLimiterClusterMaster } = require('rate-limiter-flexible')

if (cluster.isPrimary) {
  new RateLimiterClusterMaster()
  for (let i = 0; i < 2; i++) cluster.fork()
} else {
  const limiter = new RateLimiterCluster({ keyPrefix: 'requests', points: 1e6, duration: 1 })
  createServer((request, response) => {
    limiter.consume(request.socket.remoteAddress).then(
      () => response.end('served'),
      (refusal) => response.writeHead(429).end(String(refusal)),
    )
  }).listen(process.env.PORT, '127.0.0.1')
}
