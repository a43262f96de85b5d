// Prints the client's real address from behind HAProxy. Start both with:
//
//   npx preforkd --handler examples/proxy-protocol/handler.js --proxy-protocol required
//   haproxy -db -f examples/proxy-protocol/haproxy.cfg
//
// Then, in other terminals (bash), connect once through HAProxy and once directly:
//
//   cat < /dev/tcp/127.0.0.1/8080
//   cat < /dev/tcp/127.0.0.1/8000
//
// The direct connection sends no PROXY header, so it is closed after 5 s without a response.

/** @param {import('node:net').Socket} socket */
export default function handle(socket) {
  const { remoteAddress, remotePort, localAddress, localPort } = socket
  socket.end(`${remoteAddress} port ${remotePort} has called ${localAddress} port ${localPort}\n`)
}
