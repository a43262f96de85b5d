/** The size limit of an environment variable. */

/**
 * Linux passes at most 128 KiB for each variable (MAX_ARG_STRLEN). That includes the `=`, a NUL,
 * and the launcher's prefix.
 */
const maxVariableBytes = process.platform === 'linux' ? 131_072 - 3 : Number.POSITIVE_INFINITY

/** Whether spawning a kid with this variable would fail with E2BIG. */
export function isVariableTooLarge(name: string, value: string): boolean {
  return Buffer.byteLength(name + value) > maxVariableBytes
}
