/** What serves the connections, as one union, and what follows from its kind. Used wherever kinds of kids differ. */

/** What a handler module speaks. */
export type Protocol = 'tcp' | 'http' | 'scgi'

/** What a module exports that speaks it, in words. */
export const whatIs: Readonly<Record<Protocol, string>> = {
  tcp: 'a connection handler',
  http: 'an HTTP app',
  scgi: 'an SCGI handler',
}

/** A line for the shell, or a program with its arguments. */
export type Command = string | readonly string[]

/** What serves the connections of a server. This also decides what kind of kid it has. */
export type Serves =
  /** A module that our own kid loads; an absolute path. */
  | { readonly kind: 'handler'; readonly path: string; readonly protocol: Protocol }
  /** A program of Node.js that listens by itself; an absolute path, and its arguments. */
  | { readonly kind: 'app'; readonly path: string; readonly args: readonly string[] }
  /** A command that our own kid runs for each connection. */
  | { readonly kind: 'program'; readonly command: Command }
  /** A command that is itself a kid and speaks the protocol. */
  | { readonly kind: 'kid'; readonly command: Command }
  /** A command that accepts by itself on the inherited listeners. */
  | { readonly kind: 'server'; readonly command: Command }

/** What preforkd's own kid serves connections with. */
export type OwnServes = Extract<Serves, { kind: 'handler' | 'app' | 'program' }>

/** What the parent must know about a server's kids. */
export function traitsOf({ kind }: Serves) {
  return {
    /** The kid takes orders by the protocol. Otherwise it is only supervised. */
    isCommanded: kind !== 'server',
    /** The kid may keep idle connections without a slot, and ends some if it hears that others wait. */
    mayPark: kind !== 'program' && kind !== 'server',
    /** What it does when it starts may have to be done by one process at a time, such as a migration of a database. */
    startsAlone: kind === 'app',
  }
}

/** Whether the kids are preforkd's own program, run by Node.js. */
export function isOwn(serves: Serves): serves is OwnServes {
  return serves.kind === 'handler' || serves.kind === 'app' || serves.kind === 'program'
}
