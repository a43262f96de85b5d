/** A server's answer to `/status`, as commands see it, whichever release has sent it. */

import type { CrashReport } from '../../features/admin/report/crashes.js'
import type { OptionReport, ServerReport } from '../../features/admin/report/report.js'

export interface StatusResponse extends Omit<ServerReport, 'crashes'> {
  /** Undefined if the server does not count them, which is not the same as none. */
  readonly crashes?: CrashReport
  readonly options: readonly OptionReport[]
  /** The answer itself. `--json` prints this, so that it never shows an inferred value as a fact. */
  readonly raw: Partial<ServerReport> & { readonly options?: readonly OptionReport[] }
}
