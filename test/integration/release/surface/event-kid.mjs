/**
 * A kid that causes the events of events.ts. It never really accepts, so a client keeps waiting,
 * and the parent gives orders until the kid holds its only slot.
 */

import { writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'

const { PREFORKD_COMMAND_FD, PREFORKD_STATUS_FD, PREFORKD_MESSAGES_OUT_FD } = process.env
const sendStatus = (line) => writeSync(Number(PREFORKD_STATUS_FD), `${line}\n`)
const outcomes = ['done', 'cut', 'skip']

process.on('SIGTERM', () => sendStatus('a protocol violation'))
sendStatus('idle 1')
// The example in docs/reference/messages.md.
const message = Buffer.from('00000005000000000001020068695b315d', 'hex')
writeSync(Number(PREFORKD_MESSAGES_OUT_FD), message)

const commands = new Socket({ fd: Number(PREFORKD_COMMAND_FD), writable: false })
createInterface({ input: commands }).on('line', (line) => {
  const [word, seq] = line.split(' ')
  if (word === 'leave') process.exit()
  if (word !== 'accept') return
  sendStatus(`accepted ${seq} 1`)
  if (outcomes.length > 0) sendStatus(`${outcomes.shift()} ${seq} 1`)
})
