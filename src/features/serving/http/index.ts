/** The public API of `preforkd/http`. Only re-exports. */

export type { HttpOptions } from './limits/limits.js'
export { kidOf } from './requests.js'
export { http } from './server/http-service.js'
export type { Upgrade } from './upgrades.js'
