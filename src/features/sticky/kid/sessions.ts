/** A kid's view of the server's sessions: who owns each, and which ones this kid has created. */

import { reasonOf } from '../../../common/errors.js'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { mapFile } from '../../../system/descriptors.js'
import { type ConnectFailure, RelaySockets } from '../system/relay-sockets.js'
import { OwnerTable, tableBytes, unixSeconds } from '../table.js'
import type { Protocol, Session } from './protocols.js'
import { RecentUse } from './recent-use.js'
import { TunnelServer } from './tunnel-server.js'

/** The kids to try for a request, in order. If there is none, this kid serves the request. */
export type Owners = readonly number[]

/** Shared, so that requests without a session allocate nothing. */
export const noOwners: Owners = []

interface SharedState {
  readonly table: OwnerTable
  readonly sockets: RelaySockets
  readonly tunnels: TunnelServer
}

export class Sessions {
  readonly recentUse: RecentUse
  readonly #kid: KidProcess
  /** Undefined until it is first needed; null if the table is not available. */
  #shared: SharedState | null | undefined
  #hasWarned = false

  constructor(kid: KidProcess) {
    this.#kid = kid
    this.recentUse = new RecentUse((isInUse) => kid.sendStatus({ type: 'sessions', isInUse }))
  }

  /** Undefined until this kid has seen a session. */
  get tunnels(): TunnelServer | undefined {
    return this.#shared?.tunnels
  }

  /**
   * If the server has sessions, listens at once, so that draining kids can pass new sessions on.
   * Not in a group of one generation: those kids may be ready before the parent lets them serve.
   */
  onLoaded(): void {
    const { relay } = this.#kid.inheritance.settings
    if (relay?.isInUse && relay.group === 0) this.#listen()
  }

  /** Finds the kids that own these sessions. If this kid is one, the list ends with it. */
  findOwners(sessions: readonly Session[]): Owners {
    const table = this.#open()?.table
    if (table?.tempDirIndex === undefined) return noOwners
    const { number } = this.#kid.inheritance
    const owners: number[] = []
    for (const session of sessions) {
      const owner = table.findOwner(keyOf(session), number, unixSeconds())
      if (owner !== undefined) owners.push(owner)
      if (owner === number) {
        this.recentUse.touch()
        break
      }
    }
    return owners
  }

  /** The other kids that take tunnels, in random order. */
  findPeers(): Owners {
    const { number } = this.#kid.inheritance
    const peers = (this.#open()?.sockets.listKids() ?? []).filter((kid) => kid !== number)
    const start = Math.floor(Math.random() * peers.length)
    return [...peers.slice(start), ...peers.slice(0, start)]
  }

  /** Makes this kid the owner of a session. Returns whether the other kids now know that. */
  claim(session: Session): boolean {
    const problem = this.#listen()
    if (problem !== undefined) {
      this.#warnOnce(session.protocol, problem)
      return false
    }
    this.#shared?.table.setOwner(keyOf(session), this.#kid.inheritance.number, unixSeconds())
    this.recentUse.add()
    return true
  }

  /** Connects to another kid. */
  connect(kid: number): number | ConnectFailure {
    return this.#open()?.sockets.connect(kid) ?? 'gone'
  }

  /** Returns the reason if other kids cannot reach this one. */
  #listen(): string | undefined {
    const shared = this.#open()
    if (shared === null) {
      return this.#kid.inheritance.settings.sticky === undefined
        ? 'the parent is from an earlier release, so upgrade or restart the server'
        : 'the table of owners could not be created in shared memory'
    }
    try {
      shared.tunnels.listen()
      return undefined
    } catch (error) {
      return `cannot open a socket for the other kids (set TMPDIR): ${reasonOf(error)}`
    }
  }

  #open(): SharedState | null {
    if (this.#shared !== undefined) return this.#shared
    const { sessionsFd, relay } = this.#kid.inheritance.settings
    const memory = sessionsFd === undefined ? undefined : mapFile(sessionsFd, tableBytes)
    this.#shared = null
    if (memory === undefined || relay === undefined) return null
    const table = new OwnerTable(memory)
    const sockets = new RelaySockets(relay, table)
    this.#shared = { table, sockets, tunnels: new TunnelServer(this.#kid, sockets) }
    return this.#shared
  }

  #warnOnce(protocol: Protocol, problem: string): void {
    if (this.#hasWarned || this.#kid.inheritance.settings.maxKids === 1) return
    this.#hasWarned = true
    const { log } = this.#kid.handle
    if (protocol.startsWith('MCP'))
      log.warn(
        { event: 'preforkd.sticky.unavailable' },
        `sessions of MCP live in one kid, and others do not know them: ${problem}`,
      )
    else
      log.warn({ event: 'preforkd.sticky.unavailable' }, `sticky sessions do not work: ${problem}`)
  }
}

function keyOf({ protocol, id }: Session): string {
  return `${protocol} ${id}`
}
