// The handler for HTTP fault tests. It responds with its pid, or with 10 MB for /much.

const largeBody = Buffer.alloc(10_000_000, 'x')

export default function handle(request, response) {
  if (request.url === '/much') response.end(largeBody)
  else request.resume().on('end', () => response.end(`pid ${process.pid}`))
}
