/** The part of the command line that concerns a server. */

import type { OptionTexts } from '../options/option-text.js'
import type { EnvFile } from '../parent/kids/spawn/env-files.js'

/** The flags for running, checking or printing a server's configuration. */
export interface ServerFlags {
  readonly action: 'serve' | 'check' | 'printConfig'
  /** The configuration file; false for none; undefined to search for the default names. */
  readonly config: string | false | undefined
  /** Selects a server if the configuration file defines several. */
  readonly only: string | undefined
  /** Env files for the server and its kids, in command-line order. */
  readonly envFiles: readonly EnvFile[]
  /** The raw option values, not validated yet. */
  readonly optionTexts: OptionTexts
  /** Present with `--daemon`. */
  readonly isDaemon?: true
}
