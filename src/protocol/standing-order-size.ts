/** The size of a standing order, shared by the parent and kids. */

/**
 * The maximum number of connections in an ordinary standing order for a quick kid with one slot.
 * With one connection per order, the kid would wait for the parent between connections. Anything
 * larger is a long order.
 */
export const MAX_STANDING_ORDER_SIZE = 8
