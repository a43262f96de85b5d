/**
 * The files in dist that only a running parent of the first release loads. For
 * src/scripts/build.mjs.
 */

/** The modules to bundle: each path in dist, with its source. */
export const legacyModules = { 'admin/desk': 'compat/admin-stub' }

/** The text of each other file. */
export const legacyFiles = {
  'admin/resources.js': "export * from './desk.js'\n",
  'admin/steering.js': "export * from './desk.js'\n",
}
