// Forks two workers if it is the cluster primary, and serves otherwise.
const cluster = require('node:cluster')
if (cluster.isPrimary) for (let i = 0; i < 2; i++) cluster.fork()
else require('./http.cjs')
