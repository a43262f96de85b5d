/** What `preforkd start NAME` does if a running server or list has that name. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { resolveArgs } from '../../../../src/cli/resolve-args.js'
import { findProjectOrDirectory } from '../../../../src/features/admin/project.js'
import { statusResponse } from '../../../support/fakes/fixed-reports.js'
import {
  describeFailure,
  isolateDiscovery,
  refusal,
  startMockControl,
} from '../../../support/fakes/mock-control.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'

/** The working directory is one project, and `other` is another. */
function setUp(t: Test) {
  const [other, state] = [shortTempDirectory(t), shortTempDirectory(t)]
  const own = isolateDiscovery(t, { XDG_STATE_HOME: state })
  for (const folder of [own, other]) writeFileSync(join(folder, 'package.json'), '{}')
  // Linux has no pids this high.
  let pid = 5_000_000
  const addServer = (folder: string) => {
    const projects = [findProjectOrDirectory(folder)]
    const replies = { '/status': statusResponse({ name: 'job', pid: ++pid, projects }) }
    return startMockControl(t, replies, join(own, `${pid}.sock`))
  }
  const addList = (folder: string) => {
    const servers = [{ name: 'job', state: 'ended' }]
    const replies = { '/status': { pid: ++pid, file: join(folder, 'list.json'), servers } }
    return startMockControl(t, replies, join(own, `${pid}.list.sock`))
  }
  const addRecord = (folder: string) => {
    const record = {
      version: 1,
      host: hostname(),
      name: 'job',
      isDaemon: true,
      projects: [findProjectOrDirectory(folder)],
      log: { kind: 'file', path: '/job.log' },
      command: { cwd: own, args: [] },
    }
    mkdirSync(join(state, 'preforkd/servers'), { recursive: true })
    writeFileSync(join(state, 'preforkd/servers/job.json'), JSON.stringify(record))
  }
  const define = (name: string) =>
    writeFileSync(join(own, 'preforkd.config.json'), JSON.stringify([{ name }]))
  const steps = {
    'defined here': () => define('job'),
    'another name defined here': () => define('web'),
    'a daemon here': () => addRecord(own),
    'a daemon here with its app elsewhere': () => addRecord(other),
    'running here': () => addServer(own),
    'running elsewhere': () => addServer(other),
    'listed here': () => addList(own),
    'listed elsewhere': () => addList(other),
    unresponsive: async () =>
      Object.assign((await addServer(own)).replies, { '/status': refusal('') }),
  }
  const start = () =>
    resolveArgs(['start', 'job'], own).then(({ args }) => args.join(' '), describeFailure)
  return { steps, start, own, other }
}

const throughCtl = /^ctl start --name job$/
const refused = /^exit 3: job is a server of OWN.*, but also of OTHER, .*--daemon --only job;/

const rows = [
  [['defined here', 'running elsewhere'], refused],
  [['defined here', 'listed elsewhere'], refused],
  [['defined here', 'listed here', 'running elsewhere'], /^exit 3: .*start job --pid 5000001;/],
  [['a daemon here', 'running elsewhere'], /^exit 3: .*repeat its command;/],
  [['running elsewhere'], throughCtl],
  [['another name defined here', 'listed elsewhere'], throughCtl],
  [['defined here', 'running here', 'listed elsewhere'], throughCtl],
  [['defined here', 'listed here', 'listed elsewhere'], throughCtl],
  [['a daemon here with its app elsewhere', 'running elsewhere'], throughCtl],
  [['a daemon here', 'unresponsive'], throughCtl],
] as const

for (const [facts, expected] of rows) {
  test(`start NAME: ${facts.join(', ')}`, async (t) => {
    const { steps, start, own, other } = setUp(t)
    for (const fact of facts) await steps[fact]()
    t.match((await start()).replace(own, 'OWN').replace(other, 'OTHER'), expected)
  })
}
