/** Builds the status for untrusted clients, from the fields that public-fields.ts lists. */

import type { ReleaseStatus } from '../../../parent/loop/releases.js'
import { readTimeScale } from '../../../system/time-scale.js'
import { diagnoseProblems } from './findings.js'
import { assessHealth } from './health.js'
import { pickFields } from './pick-fields.js'
import { type publicKidFields, publicServerFields } from './public-fields.js'
import type { KidReport, ServerReport } from './report.js'

/** Makes the fields optional that are not public. */
type Shown<Report, PublicName> = Partial<Report> & Pick<Report, PublicName & keyof Report>

/** A kid's report, whether it is redacted or not. */
export type ShownKid = Shown<KidReport, keyof typeof publicKidFields>

/** A server's report, whether it is redacted or not. */
export interface ShownReport
  extends Shown<
    Omit<ServerReport, 'kids' | 'release' | 'reloads'>,
    keyof typeof publicServerFields | 'findings' | 'health'
  > {
  readonly kids: readonly ShownKid[]
  readonly release?: Partial<ReleaseStatus>
  readonly reloads: readonly Shown<
    ServerReport['reloads'][number],
    keyof typeof publicServerFields.reloads
  >[]
}

/** The body of `/status` for an untrusted client. */
export function redactReport(report: ServerReport): object {
  const shown = pickFields(report, publicServerFields)
  // These texts quote their input, such as a failing path, so they get only the public fields.
  const findings = diagnoseProblems({ ...shown, timeScale: readTimeScale() })
  return {
    ...shown,
    release: report.release && { ...shown.release, next: report.release.next && 'another release' },
    findings,
    health: assessHealth({ ...shown, findings }),
  }
}
