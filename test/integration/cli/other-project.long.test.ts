/** A command typed in one project does not change another project's server. */

import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, runForStdout, startServer } from '../../support/harness/run.js'

test("ctl: refuses to change the only server from another project's directory, unless it is named", async (t) => {
  const root = shortTempDirectory(t)
  chmodSync(root, 0o777)
  // Root would see other tests' servers too.
  const user = process.geteuid?.() === 0 ? { uid: 65_534 } : {}
  const inProject = (path: string) => {
    const cwd = join(root, path)
    mkdirSync(cwd, { recursive: true })
    writeFileSync(join(cwd, 'preforkd.config.json'), '{ "handler": "./handler.mjs" }')
    writeFileSync(join(cwd, 'handler.mjs'), "export default (socket) => socket.end('shop')")
    return { cwd, env: { XDG_RUNTIME_DIR: root }, ...user }
  }
  const shop = await startServer(t, ['--name', 'shop'], inProject('shop/releases/1'))
  const blog = inProject('blog')
  for (const command of [['stop'], ['ctl', 'kill', '1']]) {
    const refusedRun = new CliRun(t, command, blog)
    t.equal(await refusedRun.end(t), 3)
    t.match(
      refusedRun.stderr,
      /^preforkd: no server for .*blog was found: the server shop belongs to /,
    )
  }
  t.equal(await shop.exchange(), 'shop')
  t.match(await runForStdout(t, ['status'], blog), /^server +shop/)
  const serverSuffix = `(server shop, pid ${shop.pid})\n`
  t.match(
    await runForStdout(t, ['reload', '--name', 'shop'], blog),
    `reloaded ${serverSuffix.trim()}; `,
  )
  t.equal(await runForStdout(t, ['stop'], inProject('shop/releases/2')), `stopped ${serverSuffix}`)
  t.equal(await shop.end(t), 0)
})
