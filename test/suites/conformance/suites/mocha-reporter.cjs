// A reporter for any version of mocha. It writes one JSON line per test, in the format of
// node-reporter.js.

const { appendFileSync } = require('node:fs')

module.exports = function Reporter(runner, { reporterOption, reporterOptions }) {
  const { output } = reporterOption ?? reporterOptions
  const record = (passed) => (test) => {
    const line = JSON.stringify({ file: test.file, name: test.fullTitle(), passed })
    // Write synchronously, because mocha runs with --exit.
    appendFileSync(output, `${line}\n`)
  }
  runner.on('pass', record(true))
  runner.on('fail', record(false))
}
