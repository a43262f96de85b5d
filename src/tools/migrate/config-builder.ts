/**
 * Collects the translation of one pm2 app: validated options, and notes on the fields that have no
 * equivalent.
 */

import { reasonOf, UsageError } from '../../common/errors.js'
import { checkOption } from '../../options/parse.js'
import type { OptionName } from '../../options/registry.js'
import type { Setting, Translation } from './fields.js'

export class ConfigBuilder {
  readonly name: string
  readonly settings: Setting[] = []
  /** Maps the text of each note to the pm2 fields that it applies to. */
  readonly notes = new Map<string, string[]>()

  constructor(name: string) {
    this.name = name
  }

  /** Adds the translation of a field. A value that is invalid for the option becomes a note. */
  add(translation: Translation, field: string): void {
    if (typeof translation === 'string') {
      this.note(translation.replace('NAME', this.name), field)
      return
    }
    try {
      checkOption(translation.option, translation.value, translation.option)
      this.settings.push(translation)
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
