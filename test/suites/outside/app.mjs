/**
 * The app for kids and cluster workers. It records each request's number and echoes it with the
 * release name.
 */

import { appendFileSync, existsSync, readFileSync } from 'node:fs'

const { HOST_FOLDER: folder } = process.env
const file = `${folder}/release`
/** The deployed release: its name, and how many milliseconds each request blocks the process. */
const { release, blocks = 0 } = existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
/** The response delay of each path. */
const delaysMs = { '/fast': 10, '/slow': 1_000, '/slower': 7_000 }

const neverNotified = new Int32Array(new SharedArrayBuffer(4))

// Hangs forever like an endless loop, but without using a CPU.
process.on('SIGUSR2', () => Atomics.wait(neverNotified, 0, 0))

export default function app(request, response) {
  const [path, number] = request.url.split('?')
  appendFileSync(`${folder}/begun`, `${number}\n`)
  request.resume().once('end', () => {
    if (blocks > 0) Atomics.wait(neverNotified, 0, 0, blocks)
    setTimeout(() => response.end(`${number} ${release}`), delaysMs[path])
  })
}
