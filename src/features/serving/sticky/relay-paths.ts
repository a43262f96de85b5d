/** The paths of the relay sockets, on which kids take requests from each other. */

import type { KidSettings } from '../../../protocol/kid-settings.js'

/** What the parent and its kids know about the relay sockets. */
export type RelaySettings = NonNullable<KidSettings['relay']>

/** Leaves room for the rest of the path in the 104 bytes of `sun_path` on macOS. */
export const maxTempDirBytes = 40

/** The directory of a server's sockets. The first kid with a session creates it. */
export function relayDirectory(tempDir: string, token: string): string {
  return `${tempDir}/preforkd-relay-${token}`
}

/**
 * The name of a socket, up to the kid's number. It repeats the token because the parent, perhaps as
 * root, unlinks it in a directory that a kid could have replaced with a symlink.
 */
export function socketNamePrefix({ token, group }: Pick<RelaySettings, 'token' | 'group'>): string {
  return `${token}.${group}.`
}
