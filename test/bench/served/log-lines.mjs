/** Prints numbered copies of a line whenever the benchmark replaces the file `job.json`. */

import { readFileSync, watch } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { address, reportListening } from './listen.mjs'

const batchSize = 100

async function printLines({ line, count, pauseMs }) {
  const [start, end] = line.split('@')
  for (let number = 1; number <= count; number++) {
    const text = `${start}<${process.pid}-${number}>${end}\n`
    // The wait bounds the buffer of stdout. Under pm2, write() does not report backpressure.
    if (number % batchSize === 0) await new Promise((done) => process.stdout.write(text, done))
    else process.stdout.write(text)
    if (pauseMs > 0) await sleep(2 * pauseMs * Math.random())
  }
}

const folder = process.env.JOB_FOLDER
watch(folder, (_event, name) => {
  if (name === 'job.json') printLines(JSON.parse(readFileSync(`${folder}/${name}`, 'utf8')))
})
createServer().listen(address, reportListening)
