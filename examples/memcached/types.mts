// The types that the main program and the handler share. See README.md.

/** The option `data`. */
export interface Settings {
  readonly version: string
  readonly maxValueBytes: number
}

export interface Item {
  /** In latin1, which has one character for each byte. Inside JSON, a Buffer would not survive. */
  readonly value: string
  readonly flags: number
}

export type StoreCommand = 'set' | 'add' | 'replace'

/** For each message type: its data as the parameter, and the answer as the result. */
export interface Messages {
  // Kids ask the main program, which has the cache.
  get(key: string): Item | undefined
  store(request: { command: StoreCommand; key: string; item: Item; exptime: number }): boolean
  delete(key: string): boolean
  // Kids send this, and expect no answer.
  rejected(reason: string): void
  // The main program asks the kids.
  countCommands(): number
}
