/**
 * Collects the translation of one pm2 app: validated options, and notes on the fields that have no
 * equivalent.
 */

import { reasonOf, UsageError } from '../../errors.js'
import { checkOption } from '../../options/parse.js'
import type { OptionName } from '../../options/registry.js'
import type { Outcome, Setting } from './fields.js'

export class Sheet {
  readonly name: string
  readonly settings: Setting[] = []
  /** Maps the text of each note to the pm2 fields that it applies to. */
  readonly notes = new Map<string, string[]>()

  constructor(name: string) {
    this.name = name
  }

  /** Adds the translation of a field. A value that is invalid for the option becomes a note. */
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

  /** Adds a note about a field, unless the text is empty. */
  note(text: string, field: string): void {
    if (text !== '') this.notes.set(text, [...(this.notes.get(text) ?? []), field])
  }
}
