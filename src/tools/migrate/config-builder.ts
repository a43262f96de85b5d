/** Collects the translation of one pm2 app: validated options, and comments. */

import { isAbsolute, relative } from 'node:path'
import { firstLineOfError, UsageError } from '../../common/errors.js'
import { checkOption } from '../../options/parse.js'
import type { OptionName } from '../../options/registry.js'

/** An option and its value. `sourceCode` is source text to emit instead of the literal value. */
export interface OptionSetting {
  readonly option: OptionName
  readonly value: unknown
  readonly sourceCode?: string
  /** A comment at the end of its line. */
  readonly comment?: string
}

/**
 * A comment about some pm2 fields, options or variables. A `todo` is something that pm2 did and
 * that is lost unless the user acts. A `guess` may be wrong. A `note` only informs.
 */
export interface Comment {
  readonly kind: 'todo' | 'guess' | 'note'
  readonly subjectNames: string[]
  readonly text: string
}

export class ConfigBuilder {
  readonly name: string
  readonly settings: OptionSetting[] = []
  readonly comments: Comment[] = []
  /** The directories that must be created before the server starts. */
  readonly directoriesToCreate: string[] = []
  /** What pm2 added to the app's environment, for compare.ts. These values are never written. */
  pm2Variables: Readonly<Record<string, string>> = {}
  /** The files that the app's own `--env-file` flags named. */
  readonly pm2EnvFiles: string[] = []

  constructor(name: string) {
    this.name = name
  }

  /** Sets an option for a pm2 field. A value that is invalid for the option becomes a TODO. */
  setOption(option: OptionName, value: unknown, field: string, sourceCode?: string): void {
    if (this.validateOrAddTodo(option, value, field))
      this.settings.push({ option, value, ...(sourceCode && { sourceCode }) })
  }

  /** Adds a file to those that the option already has. */
  addEnvFile(option: 'envFile' | 'envFileIfExists', path: string): void {
    const index = this.settings.findIndex((setting) => setting.option === option)
    if (index === -1) this.settings.push({ option, value: path })
    else this.settings[index] = { option, value: [this.settings[index]?.value, path].flat() }
  }

  /** Whether a value, or a part of a list or object, is valid. Adds a TODO if it is not. */
  validateOrAddTodo(option: OptionName, value: unknown, field: string): boolean {
    try {
      checkOption(option, value, option)
      return true
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      this.addTodo(field, `omitted, because ${firstLineOfError(error)}`)
      return false
    }
  }

  addTodo(subject: string, text: string): void {
    this.#addComment('todo', subject, text)
  }

  hasTodo(subject: string): boolean {
    return this.comments.some(
      ({ kind, subjectNames }) => kind === 'todo' && subjectNames.includes(subject),
    )
  }

  addGuess(subject: string, text: string): void {
    this.#addComment('guess', subject, text)
  }

  addNote(subject: string, text: string): void {
    this.#addComment('note', subject, text)
  }

  /** Subjects with the same text share a comment. */
  #addComment(kind: Comment['kind'], subject: string, text: string): void {
    const comment = this.comments.find((each) => each.kind === kind && each.text === text)
    if (comment === undefined) this.comments.push({ kind, subjectNames: [subject], text })
    else comment.subjectNames.push(subject)
  }
}

/** Makes a path relative to the configuration's directory, if it is inside that directory. */
export function toConfigPath(path: string, directory: string): string {
  const relativePath = relative(directory, path)
  if (relativePath === '') return '.'
  return relativePath.startsWith('..') || isAbsolute(relativePath) ? path : `./${relativePath}`
}
