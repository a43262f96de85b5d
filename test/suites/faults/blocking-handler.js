// The blocking handler for fault tests. It reads `ID COMMAND`, records the client in the ledger,
// runs the command and responds with `ID PID`.

import { appendFileSync } from 'node:fs'

let previousConnection

export default function handle(connection) {
  const [id = '', command = ''] = connection.readLine()?.split(' ') ?? []
  appendFileSync(process.env.FAULTS_LEDGER, `${id} ${process.pid}\n`)
  commands[command]?.(connection)
  previousConnection = connection
  connection.write(`${id} ${process.pid}\n`)
}

const commands = {
  /** Reads until EOF. */
  listen(connection) {
    while (connection.read().length > 0);
  },
  silent(connection) {
    connection.timeout = 200
    commands.listen(connection)
  },
  exactly: (connection) => connection.readExactly(20),
  flood(connection) {
    for (let i = 0; i < 10_000; i++) connection.write(Buffer.alloc(100_000, 'x'))
  },
  throw() {
    throw new Error('as it was asked to')
  },
  stale: () => previousConnection.write('to a client that has gone'),
}
