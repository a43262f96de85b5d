// The real cls-hooked and Sentry, as further stores for test/support/fixtures/contexts/users.cjs.
const Sentry = require('@sentry/node')
const namespace = require('cls-hooked').createNamespace('app')

module.exports = (print) => {
  /** A mock of Sentry's server, which prints the user of each event. Nothing leaves the process. */
  const send = async ([, items]) => {
    for (const [{ type }, { message, user }] of items)
      if (type === 'event') print('sentry', message, [`event=${user?.id ?? ''}`])
    return {}
  }
  const transport = () => ({ send, flush: async () => true })
  Sentry.init({ dsn: 'http://key@127.0.0.1/1', transport })
  return {
    cls: {
      read: () => namespace.get('user'),
      runAs: (user, next) => namespace.runAndReturn(() => namespace.set('user', user) && next()),
    },
    sentry: {
      read(client) {
        Sentry.captureMessage(client)
        return Sentry.getIsolationScope().getUser()?.id
      },
      runAs: (id, next) => Sentry.withIsolationScope((scope) => scope.setUser({ id }) && next()),
    },
  }
}
