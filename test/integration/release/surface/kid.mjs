/**
 * A kid that sends every line of the protocol. It never really accepts, so the only client waits
 * until the end, and the parent keeps giving orders. It prints each line sent or received to
 * stdout, which becomes part of the log.
 */

import { writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { createInterface } from 'node:readline'

const { PREFORKD_COMMAND_FD, PREFORKD_STATUS_FD, PREFORKD_FEATURES, PREFORKD_KID } = process.env

const parks = (seq) => [`park ${seq} 1`]
const stays = () => []
/**
 * The statuses that each kid sends for its connections, by kid number. After those, its accepts
 * fail. Each kid has one slot.
 */
const connections =
  {
    // Reloads replace these two. Each keeps a parked connection until the parent finds too many
    // such kids.
    1: [parks],
    2: [parks],
    3: [
      (seq) => [`label ${seq} text`, `done ${seq} 1`],
      (seq) => [`cut ${seq} 1`],
      (seq) => [`skip ${seq} 1`],
      (seq) => [`park ${seq} 1`, 'waiting 1', 'waiting 0', `resume ${seq} 1`, `done ${seq} 1`],
      (seq) => [`park ${seq} 1`, 'done 0 1'],
      (seq) => [`park ${seq} 1`, 'cut 0 1'],
      (seq) => [`detach ${seq} 1`, 'ended 1'],
      (seq) => [`detach ${seq} 1`],
      // Holds the slot until there is an order for the next connection.
      stays,
      (seq) => [`park ${seq} 1`, 'waiting 1'],
      (seq) => [`label ${seq} last`],
    ],
  }[PREFORKD_KID] ?? []
/** The order whose connection occupies the slot. */
let held

function sendStatus(...lines) {
  for (const line of lines) {
    writeSync(Number(PREFORKD_STATUS_FD), `${line}\n`)
    console.log(`kid ${PREFORKD_KID} says: ${line}`)
  }
}

function accept(seq, count) {
  if (held !== undefined) sendStatus(`done ${held} 1`)
  held = undefined
  if (connections.length === 0) sendStatus(`failed ${seq} 0 ENFILE`)
  for (let left = count; left > 0 && held === undefined && connections.length > 0; left--) {
    const connection = connections.shift()
    sendStatus(`accepted ${seq} 1`, ...connection(seq))
    if (connection === stays || (PREFORKD_KID === '3' && connections.length === 0)) held = seq
  }
}

function onCommand(line) {
  console.log(`kid ${PREFORKD_KID} hears: ${line}`)
  const [word, seq, , count] = line.split(' ')
  if (word === 'accept' || word === 'next') accept(seq, Number(count))
  if (word === 'report') sendStatus(`client ${held} text`, 'detached 1 text', 'reported 1')
  if (word === 'unpark') {
    sendStatus('done 0 1')
    process.exit()
  }
}

for (const name of Object.keys(process.env)) {
  if (/^(PREFORKD|LISTEN)_(?!TEST)/.test(name)) console.log(`variable of kids: ${name}`)
}
for (const word of PREFORKD_FEATURES.split(' ')) console.log(`feature of the protocol: ${word}`)
process.on('SIGTERM', () => sendStatus('leaving text', 'shutdown graceful', 'shutdown now'))
process.on('SIGQUIT', () => process.exit())
sendStatus('idle 1 next clients')
// Use a Socket, because a file stream would keep this process from exiting.
const commands = new Socket({ fd: Number(PREFORKD_COMMAND_FD), writable: false })
createInterface({ input: commands }).on('line', onCommand)
