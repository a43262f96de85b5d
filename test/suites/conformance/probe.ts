/** A probe is the raw data that is sent to a server on one connection. */

export interface Probe {
  /** Where the probe comes from: the generator or a public suite. */
  readonly source: string
  /** Its name in that source. */
  readonly name: string
  /** Sent one after another, with a pause between them. */
  readonly parts: readonly Buffer[]
}

/** The whole probe as a latin1 string. */
export function probeText(probe: Probe): string {
  return Buffer.concat(probe.parts).toString('latin1')
}
