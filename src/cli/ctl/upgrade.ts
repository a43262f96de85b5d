/** `preforkd ctl upgrade`: replaces the parent, and says if that has not changed its Node.js. */

import { isSameFile } from '../../common/directory.js'
import { resolveOwnCommand } from '../../system/processes/own-command.js'
import { runningExecutable } from '../../system/processes/start-process.js'
import { RefusedError } from './client.js'
import { printWarning, warnIfProgramForks } from './deploy-warnings.js'
import type { ReloadContext } from './reload.js'

/** With `env`, the new parent also gets this command's Node.js. @throws NoServerError, RefusedError */
export async function runUpgrade({ control, json, env, write }: ReloadContext): Promise<void> {
  // Older servers lack this field or the whole route, and would ignore `env`.
  const { node } = await control.get<{ node?: string }>('/configuration').catch((error) => {
    if (!(error instanceof RefusedError)) throw error
    return { node: undefined }
  })
  if (env !== undefined && node === undefined) {
    throw new RefusedError(
      `the server at ${control.path} runs a preforkd version without upgrade --update-env: upgrade it without the flag first`,
    )
  }
  const query =
    env === undefined ? '' : `?${new URLSearchParams({ node: resolveOwnCommand().node })}`
  const answer = await control.postAndWait(`/upgrade${query}`, undefined, env)
  write(json ? `${JSON.stringify(answer)}\n` : 'the new parent is up\n')
  const { warnings = [] } = answer as { readonly warnings?: readonly string[] }
  for (const warning of warnings) printWarning(warning)
  await warnIfProgramForks(control)
  if (env !== undefined || node === undefined) return
  const isRemoved = node === runningExecutable
  if (!isRemoved && isSameFile(node, process.execPath)) return
  printWarning(
    `the server stays on ${isRemoved ? 'the old Node.js' : node}; to switch to your Node.js ${process.version} at ${process.execPath}, run preforkd ctl upgrade --update-env`,
  )
}
