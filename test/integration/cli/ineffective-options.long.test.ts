/** A user learns from the log that an option does nothing. */

import { test } from 'tap'
import { appSource } from './releases.js'
import { UserSession } from './user-session.js'

test('an option without effect: warns once, at the start or in the reload that sets it', async (t) => {
  const file = 'preforkd.config.json'
  const options = { app: 'app.js', listen: '127.0.0.1:0', kids: 1, idleTimeout: '1s' }
  const user = new UserSession(t, { 'app.js': appSource('1'), [file]: options })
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
