/** Generates the events of docs/reference/log.md from the comments in their catalog. */

import { logEvents } from '../../src/common/log-events.js'
import { codeList, markdownList } from './markdown.js'
import { readText } from './pages.js'

export const logEventsSource = 'src/common/log-events.ts'

interface LogEventDoc {
  readonly name: string
  /** From the highest to the lowest. */
  readonly levels: readonly string[]
  /** Absent if the name and the message explain the event. */
  readonly note: string | undefined
}

const allLevels = ['error', 'warn', 'info', 'debug', 'trace']

/** Reads comments of the form `// warn, info: Note.` Throws if an event has none. */
export function readLogEvents(): LogEventDoc[] {
  const lines = readText(logEventsSource).matchAll(/^ {2}'(.+)', \/\/ ([a-z, ]+)(?:: (.+))?$/gm)
  const lineByName = new Map([...lines].map((line) => [line[1], line]))
  return logEvents.map((name) => {
    const [, , levelList = '', note] = lineByName.get(name) ?? []
    const levels = levelList.split(', ')
    if (levels.every((level) => allLevels.includes(level))) return { name, levels, note }
    throw new Error(`${name} in ${logEventsSource} needs a comment with its level`)
  })
}

function describeEvent({ name, levels: [, ...lowerLevels], note = '' }: LogEventDoc): string {
  const head = `\`${name}\`${lowerLevels.length > 0 ? ` (also ${lowerLevels.join(', ')})` : ''}`
  return note === '' ? head : `${head}: ${note.replaceAll(/[\w-]+\.md/g, '[$&]($&)')}`
}

/** Lists each event under its highest level. The events with only a name share the last item. */
export function logEventsDoc(): string {
  const events = readLogEvents()
  const sections = allLevels.map((level) => {
    const atLevel = events.filter(({ levels }) => levels[0] === level)
    const plain = atLevel.filter(({ levels, note }) => levels.length === 1 && note === undefined)
    const items = atLevel.filter((event) => !plain.includes(event)).map(describeEvent)
    if (plain.length > 0) items.push(codeList(plain.map(({ name }) => name)))
    return `### Level ${level}\n\n${markdownList(items)}`
  })
  return sections.join('\n')
}
