/** The public API of `preforkd/service`. Only re-exports. */

import '../in-parent.js'
import '../../common/unbundled.js'

export { createService, type Service, type ServiceSource } from './service.js'
