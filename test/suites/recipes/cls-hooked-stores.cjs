// Two copies of the real cls-hooked, as stores for test/support/fixtures/contexts/users.cjs.
function createStore(packageName) {
  const namespace = require(packageName).createNamespace('app')
  return {
    read: () => namespace.get('user'),
    runAs: (user, next) => namespace.runAndReturn(() => namespace.set('user', user) && next()),
  }
}

// The second copy resets `process.namespaces`, so a kid cannot find the first.
module.exports = () => ({
  firstCopy: { ...createStore('cls-hooked'), hasPrivateStack: true },
  secondCopy: createStore('cls-hooked-copy'),
})
