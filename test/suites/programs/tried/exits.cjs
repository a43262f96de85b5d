// An HTTP server that exits immediately on SIGTERM.
require('./http.cjs')
process.on('SIGTERM', () => process.exit(0))
