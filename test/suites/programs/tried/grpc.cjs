// A gRPC server with an inline service definition instead of a .proto file.
const { Server, ServerCredentials } = require('@grpc/grpc-js')
const service = {
  say: {
    path: '/test.Test/Say',
    requestStream: false,
    responseStream: false,
    requestSerialize: Buffer.from,
    requestDeserialize: String,
    responseSerialize: Buffer.from,
    responseDeserialize: String,
  },
}
const server = new Server()
server.addService(service, { say: (_call, answer) => answer(null, 'served') })
server.bindAsync(`0.0.0.0:${process.env.PORT}`, ServerCredentials.createInsecure(), (error) => {
  if (error) throw error
})
