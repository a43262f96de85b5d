/** Generates the routes of docs/reference/admin.md from the comments beside their handlers. */

import { commandUsages } from '../../src/cli/ctl/usage.js'
import { codeList, markdownList } from './markdown.js'
import { readText } from './pages.js'

/** Only `ctl profile`, `heap` and `record` use it. */
const internalRoute = '/kids/N/inspector'

/** A route's path, with a comment on the lines above it or at the end of its line. */
const routePattern = /^((?: {4}\/\/ .*\n)*) {4}'(\/.*?)':.*?(\/\/ .*)?$/gm

/** `/kids/N` is `ctl kid`. Other routes end with the name of their command. */
const commandOf = (path: string) => (path === '/kids/N' ? 'kid' : (path.split('/').at(-1) ?? ''))

/** Throws if a route has neither a comment nor a command of its name. */
function listRoutes(source: string): string {
  const likeCommands: string[] = []
  const items: string[] = []
  for (const [, above = '', path = '', trailing = ''] of readText(source).matchAll(routePattern)) {
    if (path === internalRoute) continue
    const comment = `${above}${trailing}`.replaceAll('// ', '').trim()
    if (comment !== '') items.push(`\`${path}\`: ${comment}`)
    else if (Object.hasOwn(commandUsages, commandOf(path))) likeCommands.push(path)
    else throw new Error(`${path} in ${source} needs a comment`)
  }
  return markdownList([`${codeList(likeCommands)}: As the command of that name.`, ...items])
}

export function routesDoc(): string {
  return `These routes only read:

${listRoutes('src/features/admin/read-routes.ts')}
These need a POST on the control socket:

${listRoutes('src/features/admin/control-routes.ts')}`
}
