/** The plain equivalent of `preforkd logs`. Usage: print-log.mjs FILE MIN_LEVEL */

import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'

const [file, minLevel] = process.argv.slice(2)
let text = ''
const flush = () => {
  process.stdout.write(text)
  text = ''
}
createInterface({ input: createReadStream(file) })
  .on('line', (line) => {
    const { level, time, msg, ...fields } = JSON.parse(line)
    if (level < Number(minLevel)) return
    text += `${new Date(time).toISOString()} ${level} ${msg} ${JSON.stringify(fields)}\n`
    if (text.length > 65_536) flush()
  })
  .on('close', flush)
