/** What the processes of a unit do in addition to the real node:cluster. */

import cluster from 'node:cluster'
import { EventEmitter } from 'node:events'
import fs, { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { protectSocketFiles } from '../../../../../../src/features/serving/apps/kid/socket-files.js'
import {
  type InheritedListener,
  internalMessageCmd,
  onInternalMessage,
  UnitMember,
} from '../../../../../../src/features/serving/apps/unit/kid/member.js'
import { workerStdio } from '../../../../../../src/features/serving/apps/unit/kid/worker-spawn.js'
import type { UnitRequest } from '../../../../../../src/features/serving/apps/unit/protocol.js'
import { shortTempDirectory } from '../../../../../support/harness/addresses.js'
import { restoreProperties } from '../kid/restore-globals.js'
import { writeFiles } from '../write-files.js'

test('protectSocketFiles: every fs function that deletes files spares only the served socket', async (t) => {
  const directory = shortTempDirectory(t)
  for (const owner of [fs, fs.promises]) restoreProperties(t, owner, ['unlink', 'rm'])
  restoreProperties(t, fs, ['unlinkSync', 'rmSync'])
  const [served, other] = [`${directory}/served`, `${directory}/other`]
  const { unlinkSync } = fs
  protectSocketFiles([{ address: '127.0.0.1:80' }] as never)
  t.equal(fs.unlinkSync, unlinkSync, 'nothing is patched without a Unix socket')
  protectSocketFiles([{ address: `unix:${served}` }] as never)
  const removers: Record<string, (path: fs.PathLike) => unknown> = {
    unlinkSync: fs.unlinkSync,
    rmSync: fs.rmSync,
    unlink: promisify(fs.unlink),
    rm: promisify(fs.rm),
    'promises.unlink': fs.promises.unlink,
    'promises.rm': fs.promises.rm,
  }
  for (const [name, remove] of Object.entries(removers)) {
    writeFiles(directory, { served: '', other: '', buffer: '' })
    const paths = [served, relative('.', served), other, Buffer.from(`${directory}/buffer`)]
    for (const path of paths) await remove(path)
    t.strictSame([served, other].map(existsSync), [true, false], name)
  }
})

test('workerStdio: is what node:cluster gives a worker, with at least three entries', async (t) => {
  restoreProperties(t, cluster, ['settings'])
  for (const [settings, stdio] of [
    [{}, ['inherit', 'inherit', 'inherit', 'ipc']],
    [{ silent: true }, ['pipe', 'pipe', 'pipe', 'ipc']],
    [{ stdio: ['ipc'] }, ['ipc', undefined, undefined]],
    [{ stdio: [0, 1, 2, 'ipc', 'pipe'] }, [0, 1, 2, 'ipc', 'pipe']],
  ]) {
    Reflect.set(cluster, 'settings', settings)
    t.strictSame(workerStdio(), stdio)
  }
})

test("onInternalMessage: skips node:cluster's own messages", async (t) => {
  const emitter = new EventEmitter()
  const acts: string[] = []
  onInternalMessage(emitter, ({ act }) => acts.push(act))
  for (const cmd of ['NODE_CLUSTER', internalMessageCmd])
    emitter.emit('internalMessage', { cmd, act: cmd })
  t.strictSame(acts, [internalMessageCmd])
})

class RecordingMember extends UnitMember {
  readonly requests: UnitRequest[] = []

  protected override requestFromParent(request: UnitRequest) {
    this.requests.push(request)
    return {}
  }

  serve(...numbers: number[]): UnitRequest[] {
    this.reportServedListeners(({ number }) => numbers.includes(number))
    return this.requests.splice(0)
  }
}

test('UnitMember: reports each change in the configured listeners that it serves, until it drains', async (t) => {
  const inherited = [{ number: 0 }, { number: 1 }] as InheritedListener[]
  const listeners = [...inherited]
  const controller = new AbortController()
  const createMember = (settings: object) =>
    new RecordingMember(
      { startupInfo: { listeners, settings }, handleDependencies: controller } as never,
      inherited,
    )
  const member = createMember({})
  const change = (listener: number, on: boolean) => ({ type: 'listens', listener, on })
  t.strictSame([member.serve(1), Object.keys(listeners)], [[change(1, true)], ['1']])
  t.strictSame(member.serve(1), [])
  t.strictSame(
    [member.serve(0), Object.keys(listeners)],
    [[change(0, true), change(1, false)], ['0']],
  )
  t.strictSame(
    createMember({ dynamicListeners: {} }).serve(1),
    [],
    'the parent knows dynamic listeners',
  )
  controller.abort()
  t.strictSame(member.serve(1), [])
})
