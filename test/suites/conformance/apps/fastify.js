// A Fastify app that responds once the body is parsed.
import fastify from 'fastify'
import { echo } from './echo.js'

const app = fastify()
app.removeAllContentTypeParsers()
app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body))
app.all('*', (request) => echo(request.raw, request.body?.length ?? 0))
export default app
