// Listens in a worker thread.
const { isMainThread, Worker } = require('node:worker_threads')
if (isMainThread) new Worker(__filename)
else require('./http.cjs')
