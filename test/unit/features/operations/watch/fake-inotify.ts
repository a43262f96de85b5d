/** An `fs.watch` whose events the test sends, so that no test has to wait for the lack of one. */

import { EventEmitter } from 'node:events'
import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import type { Test } from 'tap'
import { replaceProperties } from '../../../../support/harness/replace.js'

export function fakeInotify(t: Test) {
  const watchers = new Set<EventEmitter & { directory: string }>()
  const watch = (directory: string, listener: () => void) => {
    const close = () => watchers.delete(watcher)
    const watcher = Object.assign(new EventEmitter(), { directory, close })
    watchers.add(watcher.on('change', listener))
    return watcher
  }
  replaceProperties(t, fs, { watch, statfsSync: () => ({ type: 0 }) })
  const emit = (directory: string, event: string, ...args: unknown[]) => {
    for (const watcher of [...watchers]) {
      if (watcher.directory === directory) watcher.emit(event, ...args)
    }
  }
  return {
    emit,
    change: (path: string) => emit(dirname(path), 'change', 'change', basename(path)),
    /** The directories with an open watcher, once for each. */
    watched: () => [...watchers].map(({ directory }) => directory).sort(),
  }
}
