/**
 * The app for the platform scenarios. It responds with the request's number and its own pid. With
 * the argument `cluster`, it forks two workers and replaces those that die.
 */

const cluster = require('node:cluster')
const { createServer } = require('node:http')

const delaysMs = { '/fast': 10, '/slow': 500 }

if (process.argv[2] === 'cluster' && cluster.isPrimary) {
  cluster.fork()
  cluster.fork()
  cluster.on('exit', (worker) => worker.exitedAfterDisconnect || cluster.fork())
} else {
  createServer((request, response) => {
    const [path, number] = request.url.split('?')
    request.resume().once('end', () => {
      setTimeout(() => response.end(`${number} ${process.pid}`), delaysMs[path])
    })
  }).listen(Number(process.env.PORT))
}
