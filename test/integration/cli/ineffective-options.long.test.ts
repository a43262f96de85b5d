/** A user learns from `--check` and from the log that an option does nothing. */

import { test } from 'tap'
import { appSource } from './releases.js'
import { UserSession } from './user-session.js'

test('an option without effect: --check warns, and the log once, at the start or in the reload that sets it', async (t) => {
  const file = 'preforkd.config.json'
  const options = { app: 'app.js', listen: '127.0.0.1:0', kids: 1, idleTimeout: '1s' }
  const user = new UserSession(t, { 'app.js': appSource('1'), [file]: options })
  const check = await user.run('--check')
  t.match(check.stderr, /^preforkd: the option idleTimeout has no effect /m)
  t.equal(check.stdout, 'configuration and handler are valid\n')
  const server = user.start('')
  await server.ready()
  user.write(file, { ...options, statusFull: 'on' })
  await user.run('reload')
  await server.stop(t)
  t.match(
    server.lines(/has no effect/).join('\n'),
    /^the option idleTimeout .* minSpare is 0.* socket\.setTimeout\(\)\nthe option statusFull .*$/,
  )
})
