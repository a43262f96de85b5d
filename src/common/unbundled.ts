/**
 * Throws if preforkd was bundled into another program. Imported first, because other packages would
 * fail there with obscure errors.
 */

import { packageFolder } from './package.js'

packageFolder()
