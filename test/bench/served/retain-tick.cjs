/** Gives another server what src/kid/lifecycle/tick-shape.ts gives a kid. */

const { AsyncLocalStorage, executionAsyncResource } = require('node:async_hooks')

new AsyncLocalStorage()
process.nextTick(() => {
  exports.tick = executionAsyncResource()
})
