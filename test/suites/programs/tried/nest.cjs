// A NestJS app with shutdown hooks. Decorators are called as functions, because this is plain JS.
require('reflect-metadata')
const { Controller, Get, Module } = require('@nestjs/common')
const { NestFactory } = require('@nestjs/core')

class Page {
  show() {
    return 'served'
  }
}
Get('/')(Page.prototype, 'show', Object.getOwnPropertyDescriptor(Page.prototype, 'show'))
Controller()(Page)
class App {}
Module({ controllers: [Page] })(App)

async function main() {
  const app = await NestFactory.create(App, { logger: ['error'] })
  app.enableShutdownHooks()
  await app.listen(process.env.PORT)
}
main()
