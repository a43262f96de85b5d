/** What a kid tells of the messages to the parent that were lost, because the parent did not keep up. */

/**
 * The type of the question with which a kid reports how many more messages it has dropped. The
 * answer is empty.
 */
export const lostType = 'preforkd.lost'
