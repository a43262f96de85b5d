/** Lets clients in at one address of the admin interface, a few at a time. Each such address has one. */

import { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import pTimeout from 'p-timeout'
import { classOfAcceptError } from '../../core/listeners/accept-errors.js'
import { accept, close, shutdownWrite, writeText } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import { connectionEnds } from '../../system/sockets/connection-ends.js'
import { closeListener, type Listener } from '../../system/sockets/listeners.js'
import { Watch } from '../../system/watch.js'

/** How many clients may be connected at once. More wait in the backlog. */
const mostClients = 16
/** How long, in milliseconds, a client may take to send its request, or to take what it was sent. */
const patience = 10_000
/** How long, in milliseconds, a client may be silent while others wait for its place. */
const shortPatience = 100
/** How long, in milliseconds, no client is let in after accept has failed for lack of a resource. */
const rest = 1_000

/** A client of the admin interface. */
export interface Client {
  readonly socket: Socket
  /** Who it is, as the kernel says; undefined if it did not come through a Unix socket. */
  readonly pid: number | undefined
  readonly uid: number | undefined
  /** Whether a request of the client is being answered. */
  isServed: boolean
  /** How many bytes it had taken at the last look, and when it last sent or took something. */
  taken: number
  movedAt: number
}

/** Clients of all addresses that got no answer, since the start. */
export interface ClientCounts {
  /** They did not send or read, or made room for others while they said nothing. */
  dropped: number
  /** They had no right to steer. */
  refused: number
}

const refusal = '{"error":"only root and the owner of this server may control it"}\n'

export type Door = ReturnType<typeof openDoor>

/**
 * Calls `enter` for each client that may enter: if `ownOnly`, only root and the user of this process.
 *
 * Clients are accepted by our own calls, because Node.js has no public way to the descriptor, and so to the credentials, of
 * a client that it has accepted itself.
 */
export function openDoor(
  listener: Listener,
  ownOnly: boolean,
  enter: (client: Client) => void,
  counts: ClientCounts,
) {
  const clients = new Set<Client>()
  let pause: NodeJS.Timeout | undefined
  let isClosed = false

  const restFor = (milliseconds: number) => {
    watch.stop()
    pause = setTimeout(goOn, milliseconds).unref()
  }
  const goOn = () => {
    clearTimeout(pause)
    watch.start()
  }
  const drop = (client: Client) => {
    counts.dropped++
    // Its place is free at once.
    clients.delete(client)
    client.socket.destroy()
  }

  /** Drops the client that has been silent for longest, if one waits for nothing and is not new. */
  const makeRoom = () => {
    const before = performance.now() - shortPatience
    const silent = [...clients].filter(({ isServed, movedAt }) => !isServed && movedAt <= before)
    const [first] = silent.sort((one, other) => one.movedAt - other.movedAt)
    if (first === undefined) return false
    drop(first)
    return true
  }

  const greet = (fd: number) => {
    const ends = connectionEnds(fd)
    const { uid, pid } = (ends === 'gone' ? undefined : ends.credentials) ?? {}
    if (ownOnly && uid !== 0 && uid !== process.geteuid?.()) {
      counts.refused++
      // Not a byte of such a client is read.
      const head = `HTTP/1.1 403 Forbidden\r\nContent-Type: application/json\r\nContent-Length: ${refusal.length}\r\nConnection: close\r\n\r\n`
      writeText(fd, head + refusal)
      shutdownWrite(fd)
      close(fd)
      return
    }
    const socket = new Socket({ fd, readable: true, writable: true, allowHalfOpen: true })
    const movedAt = performance.now()
    const client: Client = { socket, pid, uid, isServed: false, taken: 0, movedAt }
    clients.add(client)
    // Whatever goes wrong with a client ends its connection, and nothing else.
    socket.on('error', () => {})
    socket.on('close', () => {
      clients.delete(client)
      goOn()
    })
    enter(client)
  }

  /**
   * Lets in one client. The next one comes in the next turn of the event loop: between the two, the parent gives orders. An
   * answer takes half a millisecond, and many may ask at the same time.
   */
  const letIn = () => {
    if (clients.size >= mostClients && !makeRoom()) {
      restFor(shortPatience)
      return
    }
    const fd = accept(listener.fd)
    if (fd >= 0) greet(fd)
    // There are no descriptors left, for instance. The clients wait.
    else if (classOfAcceptError(errnoName(fd)) !== 'nothing') restFor(rest)
  }

  const closeBy = (end: () => void) => () => {
    if (isClosed) return
    isClosed = true
    watch.close()
    end()
  }

  const watch = new Watch(listener.fd, letIn).unref()
  watch.start()
  return {
    /** Drops clients that hold up others. Called once a second. */
    tidy() {
      const now = performance.now()
      for (const client of clients) {
        const { socket, isServed, taken } = client
        const unread = socket.writableLength
        client.taken = socket.bytesWritten - unread
        // A reload takes its time, and an event may be long in coming.
        if (client.taken > taken || (isServed && unread === 0)) client.movedAt = now
        if (now - client.movedAt > patience) drop(client)
      }
    },
    /** Lets nobody in any more, and leaves the address to another process. */
    handOver: closeBy(() => close(listener.fd)),
    /** Lets nobody in any more, and removes the address. */
    close: closeBy(() => closeListener(listener)),
    /** Settles when all clients that are being answered have their answers. Then, or after so many milliseconds, drops everyone. */
    async empty(milliseconds: number) {
      for (const client of clients) if (!client.isServed) client.socket.destroy()
      const closed = [...clients].map(
        ({ socket }) => new Promise((end) => socket.once('close', end)),
      )
      await pTimeout(Promise.all(closed), { milliseconds, fallback: () => {} })
      for (const { socket } of clients) socket.destroy()
    },
  }
}
