/** Gives another server what src/kid/lifecycle/tick-shape.ts gives a kid. */

const { executionAsyncResource } = require('node:async_hooks')

process.nextTick(() => {
  exports.tick = executionAsyncResource()
})
