// npx preforkd --messages on --kids 4 --status 127.0.0.1:9000 --protocol http --handler examples/metrics/handler.js
//
// Counts requests with prom-client. /metrics shows the totals across all kids.
//
//   $ for i in 1 2 3; do curl http://127.0.0.1:8000/; done
//   $ curl -s http://127.0.0.1:9000/metrics | grep shop

import { shareMetrics } from 'preforkd/metrics'
import { Counter, Histogram, register } from 'prom-client'

const requests = new Counter({
  name: 'shop_requests_total',
  help: 'Requests.',
  labelNames: ['method'],
})
const duration = new Histogram({ name: 'shop_request_seconds', help: 'How long they took.' })

/** @param {import('preforkd').Kid} kid */
export const setup = (kid) => shareMetrics(kid, register)

/** @type {import('node:http').RequestListener} */
export default function handle(request, response) {
  const end = duration.startTimer()
  requests.inc({ method: request.method })
  response.end('counted\n', () => end())
}
