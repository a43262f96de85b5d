/**
 * Remembers the releases that export their app but listen themselves. If the next release does not
 * listen, it probably cannot reach its database, so its export must not replace them.
 */

import { KidError } from '../../../../common/errors.js'
import type { ReportedEffect } from '../../../../core/events.js'
import type { KidNumber } from '../../../../core/id-types.js'
import type { KidResource } from '../../../../parent/kids/spawn/kid-resource.js'
import type { KidSpec } from '../../../../parent/kids/spawn/kid-spec.js'
import type { Handover, ParentFeature, ReloadKind } from '../../../../parent/loop/features.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { mustListenHint } from '../../../../protocol/kid-settings.js'

export class SelfListeningReleases implements ParentFeature {
  readonly #server: ServerView
  readonly #generations = new Set<number>()
  #reloadKind: ReloadKind = 'normal'
  #isServedByOldParent = false

  constructor(server: ServerView) {
    this.#server = server
  }

  /** Whether a kid of such a release is up. */
  hasKidUp(beforeGeneration = Number.POSITIVE_INFINITY): boolean {
    return [...(this.#server.parent?.state.kids.values() ?? [])].some(
      ({ stage, generation }) =>
        stage === 'up' && generation < beforeGeneration && this.#generations.has(generation),
    )
  }

  async open(handover: Handover | undefined): Promise<void> {
    this.#isServedByOldParent = handover?.listensItself === true
  }

  onReady(): void {
    this.#isServedByOldParent = false
  }

  /** An upgrade fails at once, because each further attempt could block deploys for a minute. */
  onKidExit(kid: KidNumber): void {
    const { parent } = this.#server
    if (!this.#isServedByOldParent || parent === undefined || parent.state.pool.hasEverBeenUp)
      return
    const output = parent.processOf(kid)?.output
    setImmediate(async () => {
      await parent.outputFlushed
      const { message = '' } = output?.lastError ?? {}
      if (this.#isServedByOldParent && message.includes(mustListenHint))
        this.#server.stopWithError(new KidError(`no kid can start: ${message}`))
    })
  }

  beforeReload(kind: ReloadKind): void {
    this.#reloadKind = kind
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'listensItself') this.#generations.add(event.generation)
  }

  createKidResource({ options, identifiers: { generation } }: KidSpec): KidResource | undefined {
    if (options.serves.kind !== 'app') return undefined
    const isInNormalReload =
      this.#reloadKind === 'normal' && this.#server.parent?.state.rollout?.generation === generation
    const mustListen = this.#isServedByOldParent || (isInNormalReload && this.hasKidUp(generation))
    return { settings: () => ({ mustListen }) }
  }
}
