/** Clients of a program that are silent for long, as those of a message broker: they take no slots from others. */

import { fixture, withServer } from '../harness/served.js'

const program = { app: fixture('listening/long.js'), listen: ['127.0.0.1:0', 'http=127.0.0.1:0'] }

withServer(
  'silent clients give back their slots, and are served when they speak again',
  // The program exits without waiting for its last client.
  { ...program, kids: 1, slots: 2, mayLog: [/^kid 1 died: 1 connection lost/] },
  async (t, served) => {
    const silent = [served.client(), served.client()]
    for (const client of silent) await client.heard(/welcome/)
    const others = [served.client({ send: 'slow 2000' }), served.client({ send: 'slow 2000' })]
    await served.until(() => served.counters.accepted === 4, 'the others to have their slots')
    // Both slots are taken now, so what it says must wait.
    silent[0]?.say('slow 1')
    for (const other of others) t.match((await other.outcome).text, /answer\n$/)
    t.match((await silent[0]?.outcome)?.text, /answer\n$/)
    const stopped = served.server.stop()
    t.match((await silent[1]?.outcome)?.text, /goodbye\n/, 'the program ends the other one')
    await stopped
  },
)
