/**
 * Serves the status page of a fake server: `npx tsx test/support/fakes/status-page/main.ts trouble
 * 400 requests`. With a socket path as the last argument, `preforkd top --control PATH` shows it.
 */

import { type Scene, scenes } from './reports.js'
import { servePage } from './server.js'

const [scene = 'busy', kids = '40', ...flags] = process.argv.slice(2)
if (!scenes.includes(scene as Scene)) throw new Error(`the scenes are ${scenes.join(', ')}`)
const spec = {
  scene: scene as Scene,
  kids: Number(kids),
  requests: flags.includes('requests'),
}
const path = flags.find((each) => each.startsWith('/'))
void servePage(spec, path).then(({ url }) => console.log(`${kids} kids, ${scene}: ${url}`))
