/** Builds before `npx tap` runs its files (see .taprc), so that no test sees a stale dist. */

import { rebuild } from './rebuild.mjs'

rebuild(['addons', 'bundles', 'types'])
