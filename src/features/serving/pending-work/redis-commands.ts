/** Recognizes the Redis commands with which a consumer waits for its next job. Pure. */

/** What node-redis writes with `pingInterval`, also while it is blocked. */
export const pingCommand = '*1\r\n$4\r\nPING\r\n'

/** Not anchored, because a pipeline may first acknowledge the previous job. */
const blockingReadPattern =
  /\*\d+\r\n\$\d+\r\n(b[lr]pop|bzpopmax|blmove|b[lz]mpop|xread(?:group)?)\r\n((?:\$\d+\r\n.*\r\n)+)$/i

/** The keys for which the last command of a write blocks. Empty for any other write. */
export function parseBlockingKeys(text: string): string[] {
  const [, command, encodedArgs = ''] = blockingReadPattern.exec(text) ?? []
  if (command === undefined) return []
  const args = encodedArgs.split('\r\n').filter((_, index) => index % 2 === 1)
  switch (command.toLowerCase()) {
    case 'blmove':
      return args.slice(0, 1)
    case 'blmpop':
    case 'bzmpop':
      return args.slice(2, 2 + Number(args[1]))
    case 'xread':
    case 'xreadgroup': {
      const words = args.map((each) => each.toLowerCase())
      const keysAndIds = args.slice(words.indexOf('streams') + 1)
      return words.includes('block') ? keysAndIds.slice(0, keysAndIds.length / 2) : []
    }
    default:
      return args.slice(0, -1)
  }
}
