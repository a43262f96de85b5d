require('node:http').createServer(require('../answer.cjs')).listen(process.env.PORT, '127.0.0.1')
