/** /metrics has each series once, however the listeners are named. */

import { ask } from '../../support/clients/admin.js'
import { handlerOptions, socketPath, withServer } from '../../support/harness/test-server.js'

const configurations: Record<string, string[]> = {
  'a port alone': ['0'],
  'a named port alone': ['web=0'],
  'two names': ['web=0', 'api=127.0.0.1:0'],
  'named and unnamed listeners': ['web=0', '0', '127.0.0.1:0'],
}

for (const [title, listen] of Object.entries(configurations))
  withServer(
    `listener metrics: no series is repeated with ${title}`,
    (t) => ({ ...handlerOptions('says-its-pid'), listen, kids: 1, control: socketPath(t) }),
    async (t, { server }) => {
      const { text } = await ask(server.options.control as string, '/metrics')
      const samples = text.split('\n').filter((line) => /^\w/.test(line))
      const series = samples.map((line) => line.slice(0, line.lastIndexOf(' ')))
      t.strictSame(series, [...new Set(series)])

      const { listeners } = server.status()
      for (const { name } of listeners) {
        const limits = listeners.flatMap((other) => (other.name === name && other.limit) || [])
        if (limits.length === 0) continue
        const sum = limits.reduce((total, limit) => total + limit)
        t.ok(
          samples.includes(`preforkd_listen_queue_limit{listener="${name}"} ${sum}`),
          `the series of ${name} covers all its sockets`,
        )
      }
    },
  )
