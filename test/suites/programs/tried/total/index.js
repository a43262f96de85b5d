// Total.js in its cluster mode. The primary starts its workers one after another.
// Not by `total4/release`: its timers race on a busy machine, and a worker then misses its options.
const options = { ip: '127.0.0.1', port: Number(process.env.PORT) }
require('total4').cluster.http(2, 'release', options)
