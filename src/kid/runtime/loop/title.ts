/** The kid's process title, which shows its number and how many connections it is serving. */

import { processTitlePrefix } from '../../../protocol/kid-settings.js'
import type { Inheritance } from './inheritance.js'

/** `working` is the number of active connections, or undefined while the kid is starting. */
export function formatKidTitle({ number, settings }: Inheritance, working?: number): string {
  const state = working === undefined ? 'pending' : working === 0 ? 'idle' : `busy ${working}`
  return `${processTitlePrefix(settings.name)}: kid ${number} ${state}`
}
