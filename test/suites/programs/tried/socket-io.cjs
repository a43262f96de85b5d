// Socket.IO with only the WebSocket transport. `npm run suite -- sessions` covers long polling.
const { Server } = require('socket.io')
new Server(Number(process.env.PORT), { transports: ['websocket'] }).on('connection', (socket) => {
  socket.on('echo', (message, acknowledge) => acknowledge(message))
})
