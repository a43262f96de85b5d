/** Branded types for kid and listener numbers, so that the two cannot be mixed up. */

/** A kid's number, starting at 1. Never reused. */
export type KidNumber = number & { readonly of?: 'kid' }

/** A listener's number: its 0-based position in the `listen` option. */
export type ListenerNumber = number & { readonly of?: 'listener' }
