// node examples/ipc/main.js
//
// Sends questions to a Python program over two pipes, and prints:
//
//   the program is up, pid ...
//   1 + 2 + 3 = 6
//   8 bytes in reverse order: dcba4321
//   refused: unsupported operand type(s) for +: 'int' and 'str'

import { spawn } from 'node:child_process'
import { Channel } from 'preforkd/ipc'

const { pathname } = new URL('peer.py', import.meta.url)
const program = spawn('python3', [pathname], {
  stdio: ['ignore', 'inherit', 'inherit', 'pipe', 'pipe'],
})
const channel = new Channel({ out: program.stdio[3], in: program.stdio[4] })

const pid = await new Promise((resolve) => channel.on('up', resolve))
console.log(`the program is up, pid ${pid}`)
console.log(`1 + 2 + 3 = ${await channel.ask('sum', [1, 2, 3])}`)
const reversed = await channel.ask('reverse', Buffer.from('1234abcd'))
console.log(`${reversed.length} bytes in reverse order: ${reversed}`)
await channel
  .ask('sum', [1, 'two'], { timeout: 1_000 })
  .catch((error) => console.log(`refused: ${error.message}`))
await channel.close()
