/**
 * Checks that kids running as another user cannot replace the files that a privileged parent uses.
 */

import { UsageError } from '../../common/errors.js'
import { formatListenAddress } from '../../options/listen-address.js'
import { filesCreatedByParent, type Options } from '../../options/registry.js'
import { identityOf } from '../../system/processes/identity.js'
import { findWritableAncestor } from '../../system/processes/write-access.js'

/**
 * Rejects files that the parent would write, if less privileged kids could replace them.
 * @throws UsageError with the option, the path and the writable directory
 */
export function assertNotKidWritable(options: Options): void {
  const { listen, user } = options
  if (user === undefined) return
  const paths = [
    // For example, an admin client would connect to a kid's socket instead of the parent's.
    ...filesCreatedByParent(options).map(({ name, path }) => ({ what: `${name} ${path}`, path })),
    ...listen.flatMap((each) => {
      // Without an owner to set, the parent does not touch the file after bind(), so replacing it
      // is harmless.
      if (each.kind !== 'unix' || (each.user ?? each.group) === undefined) return []
      const description = `listen ${formatListenAddress(each)}, which changes the owner of its file,`
      return [{ what: description, path: each.path }]
    }),
  ]
  if (paths.length === 0) return
  const identity = identityOf(options)
  if (identity?.differsFromParent !== true) return
  for (const { what, path } of paths) {
    const directory = findWritableAncestor(path, identity)
    if (directory === undefined) continue
    throw new UsageError(
      `${what} cannot be used: kids run as user ${JSON.stringify(user)}, who can write to ${directory}`,
    )
  }
}
