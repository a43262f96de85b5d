/** The union of the ways to serve connections, and the traits of each kind of kid. */

/** The protocol of a handler module. */
export type Protocol = 'tcp' | 'http' | 'scgi'

/** A shell command line, or an array of a program and its arguments. */
export type Command = string | readonly string[]

/** What serves a server's connections. This also determines the kind of kid. */
export type ServeTarget =
  /** A handler module that preforkd's own kid loads. The path is absolute. */
  | { readonly kind: 'handler'; readonly path: string; readonly protocol: Protocol }
  /** A Node.js app that calls listen() itself, with its arguments. The path is absolute. */
  | { readonly kind: 'app'; readonly path: string; readonly args: readonly string[] }
  /** A command that preforkd's own kid runs for each connection. */
  | { readonly kind: 'program'; readonly command: Command }
  /** A command that is itself a kid and implements the protocol. */
  | { readonly kind: 'kid'; readonly command: Command }
  /** A command that calls accept() itself on the inherited listeners. */
  | { readonly kind: 'server'; readonly command: Command }

/** The kinds that run in preforkd's own kid. */
export type BuiltinKidTarget = Extract<ServeTarget, { kind: 'handler' | 'app' | 'program' }>

/** The properties of a server's kids that the parent depends on. */
export function kidTraitsOf({ kind }: ServeTarget) {
  return {
    /** The kid takes orders through the protocol. Otherwise it is only supervised. */
    takesOrders: kind !== 'server',
    /** The kid may keep idle connections without a slot, and closes some on `pressure`. */
    mayPark: kind !== 'program' && kind !== 'server',
    /** The startup code may have to run in one process at a time, such as a database migration. */
    startsAlone: kind === 'app',
  }
}

/** Whether the kids run preforkd's own kid runtime in Node.js. */
export function usesBuiltinKid(serves: ServeTarget): serves is BuiltinKidTarget {
  return serves.kind === 'handler' || serves.kind === 'app' || serves.kind === 'program'
}

/** The advice for a `handler` that cannot be served. */
export const appHint =
  'if it is an app that calls listen(), start it without --handler (library: use app)'

/** Advice for a handler module that exports nothing to serve. */
export const exportHint =
  'export your handler with "export default handle", or in CommonJS "module.exports = handle"'
