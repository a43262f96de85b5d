// The primary serves the sum of its workers' metrics at PORT. The workers serve the next port.
const cluster = require('node:cluster')
const { createServer } = require('node:http')
const { AggregatorRegistry, Counter } = require('prom-client')

const port = Number(process.env.PORT)
// In a worker, the constructor adds the listener that answers the primary.
const registry = new AggregatorRegistry()
if (cluster.isPrimary) {
  for (let i = 0; i < 2; i++) cluster.fork()
  createServer((_request, response) => {
    registry.clusterMetrics().then(
      (metrics) => response.end(metrics),
      (error) => response.writeHead(500).end(error.message),
    )
  }).listen(port, '127.0.0.1')
} else {
  const served = new Counter({ name: 'served_total', help: 'Requests' })
  createServer((_request, response) => {
    served.inc()
    response.end('served')
  }).listen(port + 1, '127.0.0.1')
}
