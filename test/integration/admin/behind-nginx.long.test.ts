/** The status address behind an nginx that has no settings for streams. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { adminPort, ask, Subscription } from '../../support/clients/admin.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { nginxConfig, skipIfMissing, startPeer } from '../../support/harness/peers.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import { handlerOptions } from '../../support/harness/test-server.js'

withServerUnless(
  skipIfMissing('nginx'),
  'status page: past and new events pass through a bare proxy_pass of nginx',
  { ...handlerOptions('holds'), status: '127.0.0.1:0', kids: 1 },
  async (t, served) => {
    const directory = shortTempDirectory(t)
    const front = join(directory, 'h')
    const config = join(directory, 'conf')
    // HTTP/1.0 is the default before nginx 1.29.7.
    const proxy = `proxy_http_version 1.0; proxy_pass http://127.0.0.1:${await adminPort(served, 'status')}/;`
    const http = `server { listen unix:${front}; location /admin/ { ${proxy} } }`
    writeFileSync(config, nginxConfig(directory, http))
    const nginx = startPeer(t, 'nginx', ['-p', directory, '-c', config, '-e', 'stderr'])
    try {
      await nginx.waitUntilListening(front)
      t.equal((await ask(front, '/admin/')).status, 200)
      const events = new Subscription(front, '/admin/events?after=0')
      t.match(await events.event('spawn'), { kid: 1 })
      await served.server.reload()
      t.match(await events.event('gone'), { kid: 1 })
      await events.close()
    } finally {
      await nginx.signalAndWait('SIGKILL')
    }
  },
)
