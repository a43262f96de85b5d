/** What commands print for a server whose release omits fields of the status. */

import { test } from 'tap'
import { runCtlCommand } from '../../../../../src/cli/ctl/commands.js'
import { formatServerList } from '../../../../../src/cli/ctl/format-reports.js'
import { now, serverReport } from '../../../../support/fakes/fixed-reports.js'
import { startMockControl } from '../../../../support/fakes/mock-control.js'

const addedFields =
  /^(canary|crashes|failing|findings|gaveUp|overloadToldSince|programForks|projects)$/
const oldJson = JSON.stringify(serverReport({ overloadedSince: now - 3_000 }), (key, value) =>
  addedFields.test(key) ? undefined : value,
)

test('ctl status of an older server: infers an overload, and claims nothing about crashes', async (t) => {
  const { controlClient } = await startMockControl(t, { '/status': JSON.parse(oldJson) })
  const printStatus = async (json: boolean) => {
    const parts: string[] = []
    const write = (text: string) => void parts.push(text)
    await runCtlCommand('status', { controlClient, args: [], json, write })
    return parts.join('')
  }
  const text = await printStatus(false)
  t.match(text, /^health +Overloaded\n.*^overloaded +yes, for 3s\n.*^abandoned +0 requests/ms)
  t.notMatch(text, /crashes|undefined/)
  t.match(formatServerList([await controlClient.getStatus()]), / tcp:\/\/h:1 +- +- /)
  t.equal(await printStatus(true), `${oldJson}\n`, '--json prints no inferred field')
})
