// A reporter for `node --test`. It writes one JSON line per test, so that two runs can be compared.

export default async function* report(events) {
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    const { name, file, details, skip, todo } = data
    // Report only tests that ran, not suites or skipped tests.
    if (details?.type === 'suite' || skip !== undefined || todo !== undefined) continue
    yield `${JSON.stringify({ file, name, passed: type === 'test:pass' })}\n`
  }
}
