/** Apps that delete their socket file before they listen, as most do under plain Node.js. */

import { once } from 'node:events'
import { chmodSync, mkdirSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { test } from 'tap'
import { Account } from './account.js'

const source = `import { rmSync } from 'node:fs'
import { createServer } from 'node:http'
rmSync('run/s', { force: true })
createServer((_, response) => response.end()).listen('run/s')
process.on('SIGTERM', () => {
  rmSync('run/s', { force: true })
  process.exit()
})`

for (const listen of ['program', './run/s']) {
  test(`socket files: an app that deletes its own stays reachable with listen ${listen}`, async (t) => {
    const account = new Account(t, { 'app.mjs': source })
    const directory = join(account.project, 'run')
    const start = ['--daemon', '--kids', '2', '--listen', listen, 'app.mjs']
    for (const command of [start, ['reload', '--force']]) {
      // The reload has to create the socket again.
      rmSync(directory, { recursive: true, force: true })
      mkdirSync(directory)
      chmodSync(directory, 0o777)
      await account.output(command)
      const request = get({ socketPath: join(directory, 's'), agent: false })
      const [response] = await once(request, 'response')
      t.equal(response.resume().statusCode, 200, `after ${command.join(' ')}`)
    }
    await account.output(['stop'])
  })
}
