/** The entry point of dist/admin/desk.js. */

export * from '../../compat/admin-stub.js'
