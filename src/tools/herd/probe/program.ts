/** Names a server by the command that its user has typed. */

import { basename } from 'node:path'
import { readCommandLine } from '../../../system/processes/process-info.js'

/** What a process runs. Both names are printable ASCII, and empty if unknown. */
export interface Program {
  /** Such as `gunicorn` or `server.js`. Inline code has none. */
  readonly command: string
  /** Such as `python` or `node`, without a version. */
  readonly interpreter: string
}

const interpreterPattern = /^(python|pypy|ruby|perl|php|node|java)(?:js|[\d.]*)$/
/** Interpreter options whose value is the next argument. */
const optionWithValue = /^(-[rWX]|-cp|-classpath|--require|--import|--loader|--env-file)$/
const inlineCodeOption = /^(-[ce]?|--eval)$/
const maxNameLength = 40

/** Reads the program of a process. */
export function readProgram(pid: number): Program {
  try {
    return parseProgram(readCommandLine(pid))
  } catch {
    // The process has exited.
    return parseProgram([])
  }
}

/** Takes a command line, or a title such as `nginx: worker process`. Pure. */
export function parseProgram([title = '', ...args]: readonly string[]): Program {
  const executable = toName(title.split(/[: ]/, 1).join())
  const interpreter = interpreterPattern.exec(executable)?.[1]
  if (interpreter === undefined) return { command: executable, interpreter: '' }
  for (const [index, arg] of args.entries()) {
    if (inlineCodeOption.test(arg)) break
    if (!arg.startsWith('-') && !optionWithValue.test(args[index - 1] ?? ''))
      return { command: toName(arg), interpreter }
  }
  return { command: '', interpreter }
}

/** The first command among the programs, or else an interpreter. Pure. */
export function nameServer(programs: readonly Program[]): string {
  return programs.find(({ command }) => command !== '')?.command ?? programs[0]?.interpreter ?? ''
}

/** Another process chose the text, so it must not control our terminal. Pure. */
export function toPrintable(text: string): string {
  return text.replace(/[^ -~]/g, '?')
}

function toName(path: string): string {
  return toPrintable(basename(path).slice(0, maxNameLength))
}
