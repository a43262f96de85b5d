/** Simulates programs that call listen() in a scenario. */

import type { Scene } from './scene.js'

/** Has a kid's program listen on these listeners, opening any that do not exist yet. */
export function listenAt(scene: Scene, kid: number, listeners: readonly number[]): void {
  for (const listener of listeners) {
    if (scene.state.listeners[listener] === undefined) {
      scene.queues[listener] = 0
      scene.feed({ type: 'opened', listener, depthKnown: true })
    }
    scene.feed({ type: 'listens', kid, listener, on: true })
  }
}
