/** A server for the parent's side of programs: the real core, but no kid processes. */

import type { Effect, Event } from '../../../../../src/core/events.js'
import type { CoreSettings } from '../../../../../src/core/settings.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import type { Options } from '../../../../../src/options/registry.js'
import type { KidSpec } from '../../../../../src/parent/kids/spawn/kid-spec.js'
import type { ParentView } from '../../../../../src/parent/loop/parent-view.js'
import type { ServerView } from '../../../../../src/parent/server/server-view.js'
import { type Listener, shutDownListener } from '../../../../../src/system/sockets/listeners.js'
import { Scenario } from '../../../core/scenario.js'

export const programOptions = (changes: object = {}) =>
  parseOptions({ app: 'app.js', listen: 'program', ...changes })

export class SimulatedServer extends Scenario {
  options: Options
  address: ServerView['address']
  readonly activatedListenerCount = 0
  readonly listeners: Listener[] = []
  readonly logged: string[] = []
  readonly reported: unknown[] = []
  /** The events that features have dispatched. */
  readonly events: Event[] = []
  /** Called for each effect of those events. */
  onEffect = (_: Effect) => {}

  /** Spawns the first kid, which is the primary. */
  constructor(options: object = {}, settings: Partial<CoreSettings> = {}) {
    super({
      isBacklogLengthKnown: [],
      appsCallListen: true,
      startsFirstKidAlone: true,
      startKids: 3,
      ...settings,
    })
    this.options = programOptions(options)
    this.turn()
  }

  /** Brings these kids up, and spawns all that may follow them. */
  bringUp(...kids: number[]): this {
    for (const kid of kids) {
      this.receiveLine(kid, 'idle 1')
      for (let turn = 0; turn < this.state.settings.startKids; turn++) this.turn()
    }
    return this
  }

  /** Returns the number of the first new kid. */
  reload(): number {
    const { nextKid } = this.state.numbers
    this.dispatch({ type: 'reload', settings: this.state.settings })
    this.turn()
    return nextKid
  }

  specOf(kid: number): KidSpec {
    const { options, listeners } = this
    const release = { serves: options.serves, pinnedPaths: {}, env: {} }
    return {
      options,
      listeners,
      release,
      identifiers: this.kid(kid),
      files: [],
    } as unknown as KidSpec
  }

  readonly parent = this.#createParentView()

  get view(): ServerView {
    const record = (...args: unknown[]) => void this.logged.push(String(args.at(-1)))
    const reporter = { emit: (...args: unknown[]) => this.reported.push(args) }
    const members = { log: { info: record, warn: record }, reporter }
    return Object.assign(Object.create(this), members)
  }

  #createParentView(): ParentView {
    const server = this
    const { state, listeners } = this
    const dispatch = (event: Event) => {
      this.events.push(event)
      for (const effect of this.dispatch(event)) {
        if (effect.type === 'shutListener') shutDownListener(listeners[effect.listener] as Listener)
        this.onEffect(effect)
      }
    }
    const parent: Partial<ParentView> = {
      state,
      listeners,
      dispatch,
      get options() {
        return server.options
      },
      optionsOfGeneration: () => this.options,
      pidOf: () => undefined,
      processOf: () => ({ pid: process.pid, spawnedAt: 0, output: {} as never }),
      setKidListening: (kid, listener, on) =>
        dispatch({ type: 'listeningChanged', kid, listener, on }),
      addListener(listener, replaces) {
        if (replaces !== undefined) listeners[replaces] = listener
        if (!listeners.includes(listener)) listeners.push(listener)
        const number = listeners.indexOf(listener)
        dispatch({ type: 'opened', listener: number, depthKnown: true })
        return number
      },
    }
    return parent as ParentView
  }
}
