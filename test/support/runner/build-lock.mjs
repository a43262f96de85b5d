/** Lets one process build at a time, because `npx tap` starts several test files at once. */

import { mkdirSync, readlinkSync, symlinkSync, unlinkSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

/** A symlink whose target is the pid of its holder. */
const lockPath = '.tap/build.lock'
const pollIntervalMs = 50

/** Resolves to the result of `build`. */
export async function withBuildLock(build) {
  mkdirSync('.tap', { recursive: true })
  while (!tryLock()) await setTimeout(pollIntervalMs)
  try {
    return await build()
  } finally {
    unlock()
  }
}

function unlock() {
  try {
    unlinkSync(lockPath)
  } catch (error) {
    if (error.code !== 'ENOENT') throw error
  }
}

function tryLock() {
  try {
    symlinkSync(String(process.pid), lockPath)
    return true
  } catch (error) {
    if (error.code !== 'EEXIST') throw error
  }
  try {
    process.kill(Number(readlinkSync(lockPath)), 0)
  } catch (error) {
    // The holder was interrupted, or its build has failed.
    if (error.code !== 'ENOENT') unlock()
  }
  return false
}
