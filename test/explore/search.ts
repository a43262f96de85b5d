/**
 * A breadth-first search over all orderings of events in a parent and its kids, including lines in
 * transit.
 */

import type { CoreSettings } from '../../src/core/settings.js'
import { faultsBetween } from './beliefs.js'
import { keyOf } from './keys.js'
import { isSettled, type Left, type Move, movesOf } from './moves.js'
import { SearchGraph } from './search-graph.js'
import { World } from './world.js'

export interface Found {
  states: number
  steps: number
  isCut: boolean
  /** The first few violations, each with the moves that lead to it. */
  faults: string[]
}

interface Node {
  readonly id: number
  readonly left: Left
  /**
   * The path to this node. The loops cannot be cloned, so a world is rebuilt by replaying the
   * moves.
   */
  readonly before: Node | undefined
  readonly move: Move | undefined
}

/** The search stops after this many violations. */
const enoughFaults = 3

/** Explores all states that are reachable within `scope`. `isEnough` ends the search early. */
export function explore(
  settings: CoreSettings,
  scope: Left,
  isEnough: (states: number) => boolean,
): Found {
  const arePinged = scope.looks > 0
  const worldAt = (node: Node): World => {
    const moves: Move[] = []
    for (let at: Node | undefined = node; at?.move !== undefined; at = at.before)
      moves.push(at.move)
    const world = new World(settings, arePinged)
    for (let at = moves.length - 1; at >= 0; at--) moves[at]?.make(world)
    world.isChecked = true
    return world
  }
  const first: Node = { id: 0, left: scope, before: undefined, move: undefined }
  const graph = new SearchGraph()
  graph.enter(keyOfNode(scope, worldAt(first)), 0, 'start')
  const found: Found = { states: 1, steps: 0, isCut: false, faults: [] }
  const settled: number[] = []
  let layer = [first]
  while (layer.length > 0 && found.faults.length < enoughFaults && !found.isCut) {
    const next: Node[] = []
    for (const node of layer) {
      let world: World | undefined = worldAt(node)
      if (isSettled(world)) settled.push(node.id)
      for (const move of movesOf(world, node.left)) {
        world ??= worldAt(node)
        if (!move.make(world)) continue
        found.steps++
        for (const fault of [...world.faults, ...faultsBetween(world)]) {
          found.faults.push(`${fault}: ${graph.pathTo(node.id)}, ${move.name}`)
        }
        const { costs } = move
        const left =
          costs === undefined ? node.left : { ...node.left, [costs]: node.left[costs] - 1 }
        const { id, isNew } = graph.enter(keyOfNode(left, world), node.id, move.name)
        if (isNew) next.push({ id, left, before: node, move })
        if (costs === undefined) graph.link(node.id, id)
        world = undefined
      }
      found.isCut ||= isEnough(graph.size)
      if (found.isCut || found.faults.length >= enoughFaults) break
    }
    layer = next
  }
  found.states = graph.size
  if (found.isCut || found.faults.length > 0) return found
  for (const id of graph.unreached(settled)) {
    found.faults.push(`nobody serves what waits: ${graph.pathTo(id)}`)
  }
  return found
}

function keyOfNode(left: Left, world: World): string {
  return `${Object.values(left).join(' ')} ${keyOf(world)}`
}
