// OpenTelemetry's AsyncHooksContextManager, as a store for test/support/fixtures/contexts/users.cjs.
const { createContextKey } = require('@opentelemetry/api')
const { AsyncHooksContextManager } = require('@opentelemetry/context-async-hooks')

const manager = new AsyncHooksContextManager().enable()
const key = createContextKey('user')

module.exports = () => ({
  opentelemetry: {
    hasPrivateStack: true,
    read: () => manager.active().getValue(key),
    runAs: (user, next) => manager.with(manager.active().setValue(key, user), next),
  },
})
