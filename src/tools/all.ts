/**
 * Entry point of the developer tools. They are bundled separately in dist, so that a server never
 * loads them.
 */

export { runConform } from './conform/command.js'
export { runHerd } from './herd/command.js'
export { runHerdTest } from './herd/probe/command.js'
export { runViewCommand } from './herd/view-commands.js'
export { runMigrate } from './migrate/command.js'
export { runSimulate } from './simulate/command.js'
