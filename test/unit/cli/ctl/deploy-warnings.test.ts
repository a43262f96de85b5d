/** When a reload warns that it was typed in another release. */

import { test } from 'tap'
import { describeOtherRelease } from '../../../../src/cli/ctl/deploy-warnings.js'

const project = (path: string, realPath = path) => ({
  path,
  realPath,
  packageName: 'shop',
  hasConfiguration: false,
})

test('describeOtherRelease: warns only if run in a release directory that the server does not serve', async (t) => {
  const [one, two] = ['/srv/shop/releases/1', '/srv/shop/releases/2']
  const rows: [typedIn: string, server: string, current: string, previous: string, RegExp?][] = [
    [two, one, one, one, /still runs .*1; to deploy .*2, .* through a symlink/],
    [two, '/srv/shop/current', one, one, /point \/srv\/shop\/current to it/],
    [`${one}0`, one, one, one, /still runs/],
    [one, one, one, one],
    [one, one, `${one}/dist`, `${one}/dist`],
    [one, one, '/opt/handlers', '/opt/handlers'],
    ['/srv/shop', one, one, one],
    ['/home/me/blog', one, one, one],
    [one, '/srv/shop/current', two, one],
  ]
  for (const [typedIn, server, current, previous, expected] of rows) {
    const release = {
      current,
      previous,
      next: undefined,
      rejected: false,
      failed: false,
      frozen: false,
      thawsOnStart: false,
    }
    const projects = [project(server, server.endsWith('current') ? current : server)]
    const warning = describeOtherRelease(project(typedIn), { release, projects })
    if (expected === undefined) t.equal(warning, undefined, `${typedIn}, serving ${current}`)
    else t.match(warning, expected)
  }
})
