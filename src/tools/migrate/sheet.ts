/** Collects what becomes of an app of pm2: options, each checked, and notes on the rest. */

import { reasonOf, UsageError } from '../../errors.js'
import { checkOption } from '../../options/parse.js'
import type { OptionName } from '../../options/registry.js'
import type { Outcome, Setting } from './fields.js'

export class Sheet {
  readonly name: string
  readonly settings: Setting[] = []
  /** The fields of pm2 that are no options, by what there is to say of them. */
  readonly notes = new Map<string, string[]>()

  constructor(name: string) {
    this.name = name
  }

  /** Takes over a field. A value that the option cannot have becomes a note. */
  add(outcome: Outcome, field: string): void {
    if (typeof outcome === 'string') {
      this.note(outcome.replace('NAME', this.name), field)
      return
    }
    try {
      checkOption(outcome.option, outcome.value, outcome.option)
      this.settings.push(outcome)
    } catch (error) {
      if (!(error instanceof UsageError)) throw error
      this.note(`omitted, because ${reasonOf(error)}`, field)
    }
  }

  set(option: OptionName, value: unknown, field: string): void {
    this.add({ option, value }, field)
  }

  /** Says something of a field. An empty text says nothing. */
  note(text: string, field: string): void {
    if (text !== '') this.notes.set(text, [...(this.notes.get(text) ?? []), field])
  }
}
