/** Unix sockets that a user names by a relative path. */

import { once } from 'node:events'
import { get } from 'node:http'
import { join } from 'node:path'
import { test } from 'tap'
import { Account, appSource } from './account.js'

test('relative socket paths: flags and files have their own base, also after a reload and an upgrade', async (t) => {
  const account = new Account(t, {
    'app.cjs': appSource,
    'etc/config.json': '{ "status": "unix:../status", "kids": 1 }',
  })
  const start = ['--daemon', '--config', 'etc/config.json', '--listen', './x.sock', 'app.cjs']
  for (const command of [start, ['reload', '--force'], ['ctl', 'upgrade']]) {
    await account.output(command)
    for (const name of ['x.sock', 'status']) {
      const request = get({ socketPath: join(account.project, name), agent: false })
      const [response] = await once(request, 'response')
      t.equal(response.resume().statusCode, 200, `${name} after ${command.join(' ')}`)
    }
  }
  await account.output(['stop'])
})
