// Responds 5 ms after the whole request has arrived.
module.exports = (request, response) =>
  request.resume().once('end', () => setTimeout(() => response.end('served'), 5))
