/** Detects an upgrade. It imports nothing, because the CLI needs it before it loads the addon. */

/** The environment variable that lists the listeners for the new parent of an upgrade. */
export const handoverVariable = 'PREFORKD_BEQUEST'

/** Whether this process is the new parent of an upgrade, and has not taken the handover yet. */
export function isUpgrade(env: NodeJS.ProcessEnv): boolean {
  return env[handoverVariable] !== undefined
}
