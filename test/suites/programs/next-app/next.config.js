// `next build` also emits a standalone server, which `next start` would warn about. The packages
// are in the parent folder.
const root = require('node:path').dirname(__dirname)
const output = process.argv.includes('start') ? undefined : 'standalone'
module.exports = { output, outputFileTracingRoot: root, turbopack: { root } }
