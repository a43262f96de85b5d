/** The signal with which the parent opens a kid's inspector. */

import { spawnSync } from 'node:child_process'
import t from 'tap'

const moduleUrl = new URL('../../.tap/src/system/processes/inspector-signal.js', import.meta.url)

t.test('inspector signal: is ignored once the process is exiting', async (t) => {
  const code = `
    import { expectsInspectorSignal, installInspectorSignal } from ${JSON.stringify(moduleUrl.href)}
    const tell = () => console.log(expectsInspectorSignal(process.pid))
    installInspectorSignal()
    tell()
    process.on('exit', tell)`
  const args = ['--input-type=module', '-e', code]
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  t.equal(stdout, 'true\nfalse\n', stderr)
})
