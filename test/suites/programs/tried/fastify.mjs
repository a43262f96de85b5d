// A Fastify app on its default host, which means all addresses of localhost.
import fastify from 'fastify'

const app = fastify()
app.all('/', async () => 'served')
await app.listen({ port: Number(process.env.PORT) })
