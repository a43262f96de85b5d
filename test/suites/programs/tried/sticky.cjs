// The primary accepts, and sends each connection to the worker that has its Socket.IO session.
const cluster = require('node:cluster')
const { createServer } = require('node:http')
const { createAdapter, setupPrimary } = require('@socket.io/cluster-adapter')
const { setupMaster, setupWorker } = require('@socket.io/sticky')
const { Server } = require('socket.io')

if (cluster.isPrimary) {
  const server = createServer()
  setupMaster(server, { loadBalancingMethod: 'least-connection' })
  setupPrimary()
  cluster.setupPrimary({ serialization: 'advanced' })
  server.listen(process.env.PORT, '127.0.0.1')
  for (let i = 0; i < 2; i++) cluster.fork()
  cluster.on('exit', () => cluster.fork())
} else {
  const io = new Server(createServer(), { adapter: createAdapter() })
  setupWorker(io)
  io.on('connection', (socket) => {
    console.log(`client ${socket.handshake.auth.name} connected under primary ${process.ppid}`)
    socket.on('echo', (text, answer) => answer(text))
  })
}
