/** The app of every release. `behavior.json`, next to it, says what is right or wrong with it. */

const { createServer } = require('node:http')
const { behavior, startMs } = require('./behavior.json')

let firstRequestAt
let requestCount = 0

const answerAfter = (delayMs, status) => (_, response) => {
  const timer = setTimeout(() => response.writeHead(status).end(), delayMs)
  response.on('close', () => clearTimeout(timer))
}

const behaviors = {
  good: answerAfter(5, 200),
  500: answerAfter(5, 500),
  502: answerAfter(5, 502),
  503: answerAfter(5, 503),
  reset: (request) => request.socket.destroy(),
  cut: (_, response) => response.write('a', () => response.destroy(new Error('no template'))),
  shortBody: (_, response) => response.writeHead(200, { 'content-length': 9 }).end('a'),
  open500: (_, response) => response.writeHead(500).write('a'),
  hang: () => {},
  hangInBody: (_, response) => response.write('a'),
  // Not random: among 20 requests, chance would now and then make most of them good.
  mostly503: (request, response) =>
    answerAfter(5, requestCount++ % 5 === 0 ? 200 : 503)(request, response),
  third500: (request, response) =>
    answerAfter(5, requestCount++ % 3 === 0 ? 500 : 200)(request, response),
  slow: answerAfter(2_000, 200),
  cached: answerAfter(100, 200),
  coldCache(request, response) {
    firstRequestAt ??= Date.now()
    answerAfter(Date.now() - firstRequestAt < 5_000 ? 1_000 : 100, 200)(request, response)
  },
}

/** These routes are the same in every release. */
const routes = {
  '/poll': answerAfter(20_000, 200),
  '/report': answerAfter(2_000, 200),
  '/events': (_, response) =>
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: a\n\n'),
  '/broken': answerAfter(5, 500),
}

const server = createServer((request, response) =>
  (routes[request.url] ?? behaviors[behavior])(request, response),
)
setTimeout(() => server.listen(0), startMs)
