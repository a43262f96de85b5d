// Starts OpenTelemetry's HTTP instrumentation, without an exporter. Each request that arrives from
// then on has `isTraced`.
const { subscribe } = require('node:diagnostics_channel')
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')

subscribe('http.server.request.start', ({ request }) => {
  request.isTraced = false
})
new HttpInstrumentation({
  requestHook: (_span, request) => {
    request.isTraced = true
  },
}).enable()
// The instrumentation patches the module when it is next required.
require('node:http')
