/** Lets features act on each server of the app. */

import type { Server } from 'node:http'

/**
 * Called for each server in this process, HTTP or not, before its first connection. Features
 * register here before the first server exists.
 */
export const serverHooks: ((server: Server, isHttp: boolean) => void)[] = []
