/** What the status says about an upgrade. Commands and pages of other releases read it. */

/** The last upgrade that a parent has taken part in. */
export interface UpgradeReport {
  /**
   * The old parent is `running` it, and then it has `failed` or `handedOver`. In the new parent it
   * is `completed`.
   */
  readonly state: 'running' | 'failed' | 'handedOver' | 'completed'
  /** When it entered that state, in epoch milliseconds. */
  readonly at: number
  /** Why it has failed. Only for trusted clients. */
  readonly reason?: string | undefined
}
