/**
 * The test runner's arguments. Import this before tap, which would apply TAP_GREP to the runner's
 * own subtests, the test processes, and so skip them all.
 */

import { parseArgs } from 'node:util'

const usage = 'usage: npm test -- [--all | --long | FILE...] [--grep=PATTERN]'

function parseArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        all: { type: 'boolean' },
        build: { type: 'boolean' },
        long: { type: 'boolean' },
        grep: { type: 'string', short: 'g' },
        skipped: { type: 'string' },
      },
    })
  } catch (error) {
    process.stderr.write(`${error.message.split('. ', 1)[0]}\n${usage}\n`)
    process.exit(2)
  }
}

const { values, positionals } = parseArguments()
const grep = values.grep ?? process.env.TAP_GREP
delete process.env.TAP_GREP

export const runnerArguments = { ...values, grep, files: positionals }
