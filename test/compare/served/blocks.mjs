/**
 * A blocking handler that reads one request and sends the same response as the other benchmark
 * servers.
 */

const response = 'HTTP/1.1 200 OK\r\nContent-Length: 1\r\nConnection: close\r\n\r\nx'

export default function handle(connection) {
  connection.read()
  connection.write(response)
}
