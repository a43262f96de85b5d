/** Sticky sessions while kids drain, die and retire, and who can reach their sockets. */

import { spawnSync } from 'node:child_process'
import { existsSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { io } from 'socket.io-client'
import { sendRequest } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { isAlive, signal, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'
import { noOtherUser } from './another-user.js'
import {
  connectToKid,
  openPollingSession,
  openSession,
  pidOf,
  relaySocketOf,
  repeatUntil,
  sendToKid,
  sessionHandler,
  sessionProgram,
  twoKids,
} from './sessions.js'

/** A kid that waited for its sessions would outlast every timeout of these tests. */
const endlessDrain = { leaveTimeout: '10m', stopTimeout: '10m' }

/** Reloads, and returns the pids of the new kids. */
async function reload(served: TestServer): Promise<[number, number]> {
  const oldPids = served.livePids
  await served.server.reload()
  return served.livePids.filter((pid) => !oldPids.includes(pid)) as [number, number]
}

function waitForExit(pid: number): Promise<void> {
  return waitUntil(() => !isAlive(pid), `the kid ${pid} to exit`)
}

const killLog = { mayLog: [/SIGKILL|lost|block|stopped/] }

withServer(
  'sticky sessions: when the owner dies, the kid that got the request responds itself',
  { ...sessionProgram, ...killLog },
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const pollPath = await openPollingSession(served, owner)
    const socketPath = relaySocketOf(owner) as string
    const [poller, poster] = [await connectToKid(served, other), await connectToKid(served, other)]
    const openTunnel = async () => {
      const connection = await connectToKid(served, other)
      await connection.request({ path: '/', headers })
      return connection
    }
    const idle = await repeatUntil(openTunnel, ({ isReusable }) => isReusable)
    const poll = poller.request(pollPath)
    const post = poster.request({ path: '/hold', headers, body: 'once' })
    await served.logged(/^holds /, 2)
    // This request is sent to the owner, which never reads it.
    await signal(owner, 'SIGSTOP')
    const unread = idle.request({ path: '/echo', headers, body: 'unread' })
    await sendToKid(served, other, { path: '/' })
    process.kill(owner, 'SIGKILL')
    for (const result of [
      await poll,
      await unread,
      await sendToKid(served, other, { path: '/', headers }),
    ])
      t.strictSame([result.status, pidOf(result)], [404, other], `${result.method} ${result.path}`)
    t.equal((await post).status, 0, 'a POST that the owner has taken is not repeated')
    await waitUntil(() => !existsSync(socketPath), 'the parent to remove the socket')
    await Promise.all([idle, poller].map((each) => each.disconnect()))
  },
)

/** Idle connections stay open, so that a test can use them while their kid drains. */
const drainingHandler = { ...sessionHandler, ...endlessDrain, slots: 10, drainGrace: '5m' }

withServer(
  'sticky sessions: a draining kid serves its sessions, gets no new ones, and does not wait for them',
  drainingHandler,
  async (t, served) => {
    const { owner, headers } = await twoKids(served)
    const pollPath = await openPollingSession(served, owner)
    const [slow, mcpClient, pollingClient] = [
      await connectToKid(served, owner),
      await connectToKid(served, owner),
      await connectToKid(served, owner),
    ]
    void slow.request('/hold')
    await served.logged(/^holds \/hold/)
    const newPids = await reload(served)
    await served.logged(new RegExp(`^drains ${owner}`))
    t.equal(pidOf(await sendToKid(served, newPids[0], { path: '/', headers })), owner)
    const newSessions = [
      await mcpClient.request({ method: 'POST', path: '/mcp' }),
      await pollingClient.request('/engine.io/?EIO=4&transport=polling'),
    ]
    for (const result of newSessions) t.ok(newPids.includes(pidOf(result)), result.path)

    const poll = sendRequest(served, pollPath)
    const events = sendRequest(served, { path: '/events', headers })
    await served.logged(/^holds \/(engine|events)/, 2)
    // These clients always have a request in progress.
    const chat = async () => {
      const request = { path: '/echo', headers, body: 'hi' }
      let result = await sendRequest(served, request)
      while (result.status === 200 && result.text === 'hi')
        result = await sendRequest(served, request)
      return result.status
    }
    const chats = Promise.all([chat(), chat(), chat()])
    await slow.disconnect()
    await waitForExit(owner)
    t.strictSame(await chats, [404, 404, 404], 'every request was served, by one kid or the other')
    t.equal((await poll).status, 404, 'the long poll ends with the answer of the local app')
    t.equal((await events).failed, 'closed')
  },
)

withServer(
  'sticky sessions: a draining kid does not wait for the streams that it relays',
  drainingHandler,
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const [streaming, calling] = [
      await connectToKid(served, other),
      await connectToKid(served, other),
    ]
    const events = streaming.request({ path: '/events', headers })
    const call = calling.request({ path: '/hold', headers, body: 'work' })
    await served.logged(/^holds /, 2)
    process.kill(other, 'SIGTERM')
    await served.logged(new RegExp(`^drains ${other}`))
    await sendToKid(served, owner, { path: '/release?/hold' })
    t.equal((await call).text, 'released', 'an ordinary request is finished')
    await waitForExit(other)
    t.equal((await events).failed, 'closed')
    await served.logged(/^closed \/events/)
    // A replacement that is still loading cannot answer the quick stop in time.
    await served.logged(/^kid 3 is up/)
  },
)

withServer(
  'sticky sessions: an app gets SIGTERM when only long polls are left, and ends them itself',
  { ...sessionProgram, ...endlessDrain, appArgs: ['graceful'] },
  async (t, served) => {
    const [owner] = served.livePids as [number]
    const pollPath = await openPollingSession(served, owner)
    const poll = sendToKid(served, owner, { path: pollPath })
    await served.logged(/^holds /)
    await reload(served)
    t.equal((await poll).text, 'goodbye')
    await waitForExit(owner)
  },
)

withServer(
  "sticky sessions: with reloadStep 'all', nothing is relayed to the old generation",
  { ...drainingHandler, reloadStep: 'all' },
  async (t, served) => {
    const { owner, headers } = await twoKids(served)
    const slow = await connectToKid(served, owner)
    void slow.request('/hold')
    await served.logged(/^holds /)
    const [first, second] = await reload(served)
    t.ok(relaySocketOf(owner), 'the old owner still listens')
    t.equal((await sendToKid(served, first, { path: '/', headers })).status, 404)
    const newHeaders = await openSession(served, second)
    t.equal(pidOf(await sendToKid(served, first, { path: '/', headers: newHeaders })), second)
    await slow.disconnect()
  },
)

withServer(
  "sticky sessions: Socket.IO's clients keep their sessions, and its heartbeat does not delay a reload",
  {
    ...sessionProgram,
    ...endlessDrain,
    app: fixture('listening/socket-io.js'),
  },
  async (t, served) => {
    const clients = [['polling'], ['polling'], ['polling', 'websocket']].map((transports) =>
      io(`http://127.0.0.1:${portOf(served)}`, { transports, forceNew: true, reconnection: false }),
    )
    t.teardown(() => clients.map((client) => client.close()))
    for (const client of clients) {
      const pids = new Set<number>()
      for (let i = 0; i < 5; i++)
        pids.add(await withTimeout(client.emitWithAck('pid'), 'an answer'))
      t.equal(pids.size, 1)
    }
    await waitUntil(() => clients[2]?.io.engine.transport.name === 'websocket', 'the upgrade')
    const oldPids = served.livePids
    await reload(served)
    await Promise.all(oldPids.map(waitForExit))
    await waitUntil(() => clients.every(({ connected }) => !connected), 'the clients to notice')
  },
)

withServer(
  'sticky sessions: relay sockets are private, recreated if deleted, and removed on stop',
  sessionProgram,
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const directory = dirname(relaySocketOf(owner) as string)
    t.equal(statSync(directory).mode & 0o777, 0o700)
    rmSync(directory, { recursive: true })
    const response = await sendToKid(served, other, { path: '/', headers })
    t.equal(pidOf(response), owner, 'the request waits until the owner has restored its socket')
    await served.server.stop()
    t.notOk(existsSync(directory))
  },
)

withServerUnless(
  noOtherUser,
  'sticky sessions: kids of another user relay, and a third user cannot connect',
  { ...sessionProgram, user: 'nobody' },
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    t.equal(pidOf(await sendToKid(served, other, { path: '/', headers })), owner)
    const path = relaySocketOf(owner) as string
    const client =
      "net.connect(process.argv[1], () => process.exit()).on('error', (e) => console.log(e.code))"
    const options = { uid: 1, gid: 1, cwd: '/', encoding: 'utf8' } as const
    t.equal(spawnSync(process.execPath, ['-e', client, path], options).stdout, 'EACCES\n')
    await served.server.stop()
    t.notOk(existsSync(dirname(path)))
  },
)
