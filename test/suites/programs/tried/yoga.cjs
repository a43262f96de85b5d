// GraphQL Yoga on a node:http server.
const { createServer } = require('node:http')
const { createSchema, createYoga } = require('graphql-yoga')
const schema = createSchema({
  typeDefs: 'type Query { hello: String }',
  resolvers: { Query: { hello: () => 'served' } },
})
createServer(createYoga({ schema, logging: false })).listen(process.env.PORT)
