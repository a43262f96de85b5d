/**
 * The interface of a `preforkd` subcommand, such as `ctl`. Its implementation is loaded only when
 * it is run.
 */

import type { Command } from 'commander'

export interface Subcommand {
  /** The command names that users type. */
  readonly names: readonly string[]
  /** The arguments that may follow the name, for help and completion. */
  readonly argumentWords?: readonly string[]
  /**
   * Creates the commander commands. When one is selected, it passes `run` a function that executes
   * it and resolves to the exit code.
   */
  create(run: (execute: () => Promise<number>) => void): Command[]
}
