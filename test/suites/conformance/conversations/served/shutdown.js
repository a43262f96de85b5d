// Shutdown code that needs more than the 3 s which are left after a drain's last deadline.

import { setTimeout as sleep } from 'node:timers/promises'

async function save() {
  await sleep(4_000)
  console.log('the shutdown code has finished')
}

export const teardown = process.env.SHUTDOWN_CODE ? save : undefined
