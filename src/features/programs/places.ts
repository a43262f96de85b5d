/** What a program's kid asks its parent when the program listens, and the answers. A line each, on two pipes of their own. */

/** Longer questions are refused. The path of a socket has at most 107 bytes. */
export const longestPlaceLine = 512

export type PlaceQuestion =
  /**
   * The program listens there: an address as in the option `listen`. `isExport`: it only exports something to serve, so any
   * place of the kids before will do.
   */
  | { readonly type: 'listen' | 'export'; readonly address: string }
  /**
   * The program has closed its server there, or has not opened one in time. Clients wait for a
   * moment, in case it exits. With `free`, it needs the address itself right after the answer.
   */
  | { readonly type: 'close' | 'free'; readonly listener: number }

/** Written as JSON. */
export type PlaceAnswer =
  /**
   * The kid has these listeners now. `spare` is the socket that one was, if it was not open yet when the kid was started.
   */
  | {
      readonly type: 'at'
      readonly places: readonly { readonly listener: number; readonly spare?: number | undefined }[]
    }
  /** The program must open it by itself, and has it alone. `isFull`: because all `max` sockets that all kids have are used. */
  | { readonly type: 'alone'; readonly isFull?: boolean; readonly max?: number }
  /** It cannot be opened: the code of the error. */
  | { readonly type: 'failed'; readonly code: string }

export function formatPlaceQuestion(question: PlaceQuestion): string {
  const about = 'listener' in question ? question.listener : question.address
  return `${question.type} ${about}\n`
}

/** Reads a line without its end. Returns undefined if it is no question. */
export function parsePlaceQuestion(line: string): PlaceQuestion | undefined {
  const [, type, about = ''] = /^(listen|export|close|free) (.+)$/.exec(line) ?? []
  if (type === 'listen' || type === 'export') return { type, address: about }
  const isClose = type === 'close' || type === 'free'
  return isClose && /^\d{1,6}$/.test(about) ? { type, listener: Number(about) } : undefined
}
