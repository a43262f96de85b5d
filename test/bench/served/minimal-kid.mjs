/**
 * Runs server.js in a kid that only follows orders, to show what the parent's round alone costs.
 * Usage: preforkd --kid 'node minimal-kid.mjs ADDON SLOTS'
 */

import { Server, Socket } from 'node:net'
import './retain-tick.cjs'

const [addonPath, slots] = process.argv.slice(2)
const addonModule = { exports: {} }
process.dlopen(addonModule, addonPath)
const { accept, read, writeText, watchOpen, watchStart } = addonModule.exports
const commandFd = Number(process.env.PREFORKD_COMMAND_FD)
const statusFd = Number(process.env.PREFORKD_STATUS_FD)
const listenerFd = 3
const buffer = Buffer.allocUnsafe(4096)
let unsentStatuses = ''

function sendStatuses(line = '') {
  if (unsentStatuses + line !== '') writeText(statusFd, unsentStatuses + line)
  unsentStatuses = ''
}

function serve(server, fd, seq) {
  // All options that Node.js would add, because adding them is slow.
  const socket = new Socket({
    fd,
    allowHalfOpen: server.allowHalfOpen,
    emitClose: false,
    autoDestroy: true,
    decodeStrings: false,
  })
  if (server.noDelay) socket.setNoDelay(true)
  socket.on('close', () => {
    if (unsentStatuses === '') setImmediate(sendStatuses)
    unsentStatuses += `done ${seq} 1\n`
  })
  server.emit('connection', socket)
}

function handleCommand(server, [word, seq, , count]) {
  if (word === 'leave') process.exit()
  if (word !== 'accept') return
  const fds = []
  while (fds.length < Number(count)) {
    const fd = accept(listenerFd)
    if (fd < 0) break
    fds.push(fd)
  }
  sendStatuses(`accepted ${seq} ${fds.length}\n`)
  for (const fd of fds) serve(server, fd, seq)
}

Server.prototype.listen = function ({ host, port }, callback = () => {}) {
  const readCommands = () => {
    const length = read(commandFd, buffer)
    if (length === 0) process.exit()
    for (const line of buffer.toString('latin1', 0, Math.max(0, length)).split('\n'))
      handleCommand(this, line.split(' '))
  }
  watchStart(watchOpen(commandFd, readCommands))
  sendStatuses(`idle ${slots}\n`)
  this.address = () => ({ address: host, family: 'IPv4', port })
  process.nextTick(() => this.emit('listening'))
  return this.once('listening', callback)
}

await import(`${process.cwd()}/server.js`)
