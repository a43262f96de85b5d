// Handlers that answer with as many blocks of 100 kB as the request asks for. $SERVE selects one.

const block = Buffer.alloc(100_000)
const blocks = Buffer.alloc(60 * block.length)
const answerTo = (path) => blocks.subarray(0, Number(path.slice(1)) * block.length)

function writeBlocks(output, path) {
  for (let count = Number(path.slice(1)); count > 0; count--) output.write(block)
}

export default {
  http: (request, response) => void response.end(answerTo(request.url)),
  scgi: (env, _body, out) => void out.end(answerTo(env.REQUEST_URI)),
  'blocking scgi': (env, _size, _input, output) => writeBlocks(output, env.REQUEST_URI),
  blocking(connection) {
    const path = connection.readLine()
    connection.timeout = 20
    writeBlocks(connection, path)
  },
}[process.env.SERVE]
