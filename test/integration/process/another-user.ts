/** Helpers for tests that run kids as another user. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const kidEntryPath = fileURLToPath(new URL('../../../dist/kid/main.js', import.meta.url))

/** The reason to skip such a test, or false if it can run. */
export const noOtherUser: string | false = findSkipReason()

/** The entry for `nobody` in /etc/passwd. */
export function userNobody() {
  const entry = /^nobody:.*$/m.exec(readFileSync('/etc/passwd', 'utf8'))?.[0] ?? ''
  const [, , uid, gid, , HOME, SHELL] = entry.split(':')
  return {
    uid: Number(uid),
    gid: Number(gid),
    env: { HOME, USER: 'nobody', LOGNAME: 'nobody', SHELL },
  }
}

function findSkipReason(): string | false {
  if (process.geteuid?.() !== 0) return 'needs root'
  const asNobody = { uid: 65_534, gid: 65_534 }
  const mayRead = spawnSync('test', ['-r', kidEntryPath], asNobody).status === 0
  return mayRead ? false : 'needs a folder that every user may read'
}
