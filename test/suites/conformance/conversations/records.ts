/** The folder through which servers get their plans, and report their records. */

import { EventEmitter } from 'node:events'
import { type FSWatcher, readFileSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Plan } from './exchanges.js'
import type { ServerRecord } from './judge.js'

export class RecordFolder {
  readonly #path: string
  readonly #watcher: FSWatcher
  /** Hundreds of conversations wait at once, which is too many to poll. */
  readonly #changes = new EventEmitter()
  #lastId = 0

  constructor(path: string) {
    this.#path = path
    this.#watcher = watch(path, (_, name) => this.#changes.emit(String(name)))
  }

  /** Returns the ID by which a request names the plan. */
  addPlan(plan: Plan): number {
    writeFileSync(join(this.#path, `${++this.#lastId}.plan`), JSON.stringify(plan))
    return this.#lastId
  }

  read(id: number): ServerRecord | undefined {
    try {
      return JSON.parse(readFileSync(join(this.#path, `${id}.record`), 'utf8'))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw error
    }
  }

  /** Resolves when the server has written a record that passes `test`, which may be never. */
  waitFor(id: number, test: (record: ServerRecord) => boolean = () => true): Promise<void> {
    return new Promise((resolve) => {
      const check = () => {
        const record = this.read(id)
        if (record !== undefined && test(record)) resolve()
        else this.#changes.once(`${id}.record`, check)
      }
      check()
    })
  }

  close(): void {
    this.#watcher.close()
  }
}
