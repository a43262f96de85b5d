/**
 * A breadth-first search over all orderings of events in a parent and its kids, including lines in
 * transit.
 */

import type { CoreSettings } from '../../../src/core/settings.js'
import { consistencyViolations } from './consistency.js'
import { isSettled, listMoves, type Move, type MoveBudget } from './moves.js'
import { SearchGraph } from './search-graph.js'
import { stateKey } from './state-key.js'
import { World } from './world.js'

export interface SearchResult {
  states: number
  steps: number
  isCut: boolean
  /** The first few violations, each with the moves that lead to it. */
  faults: string[]
}

interface SearchNode {
  readonly id: number
  readonly budget: MoveBudget
  /**
   * The path to this node. The loops cannot be cloned, so a world is rebuilt by replaying the
   * moves.
   */
  readonly before: SearchNode | undefined
  readonly move: Move | undefined
}

/** The search stops after this many violations. */
const maxFaults = 3

/** Explores all states that are reachable within `scope`. `isEnough` ends the search early. */
export function explore(
  settings: CoreSettings,
  scope: MoveBudget,
  isEnough: (states: number) => boolean,
): SearchResult {
  const arePinged = scope.looks > 0
  const worldAt = (node: SearchNode): World => {
    const moves: Move[] = []
    for (
      let pathNode: SearchNode | undefined = node;
      pathNode?.move !== undefined;
      pathNode = pathNode.before
    )
      moves.push(pathNode.move)
    const world = new World(settings, arePinged)
    for (let index = moves.length - 1; index >= 0; index--) moves[index]?.apply(world)
    world.isChecked = true
    return world
  }
  const rootNode: SearchNode = { id: 0, budget: scope, before: undefined, move: undefined }
  const graph = new SearchGraph()
  graph.addState(keyOfNode(scope, worldAt(rootNode)), 0, 'start')
  const result: SearchResult = { states: 1, steps: 0, isCut: false, faults: [] }
  const settledStates: number[] = []
  let layer = [rootNode]
  while (layer.length > 0 && result.faults.length < maxFaults && !result.isCut) {
    const nextLayer: SearchNode[] = []
    for (const node of layer) {
      let world: World | undefined = worldAt(node)
      if (isSettled(world)) settledStates.push(node.id)
      for (const move of listMoves(world, node.budget)) {
        world ??= worldAt(node)
        if (!move.apply(world)) continue
        result.steps++
        for (const fault of [...world.faults, ...consistencyViolations(world)]) {
          result.faults.push(`${fault}: ${graph.pathTo(node.id)}, ${move.name}`)
        }
        const { costs } = move
        const budget =
          costs === undefined ? node.budget : { ...node.budget, [costs]: node.budget[costs] - 1 }
        const { id, isNew } = graph.addState(keyOfNode(budget, world), node.id, move.name)
        if (isNew) nextLayer.push({ id, budget, before: node, move })
        if (costs === undefined) graph.link(node.id, id)
        world = undefined
      }
      result.isCut ||= isEnough(graph.size)
      if (result.isCut || result.faults.length >= maxFaults) break
    }
    layer = nextLayer
  }
  result.states = graph.size
  if (result.isCut || result.faults.length > 0) return result
  for (const id of graph.findStuckStates(settledStates)) {
    result.faults.push(`nobody serves what waits: ${graph.pathTo(id)}`)
  }
  return result
}

function keyOfNode(budget: MoveBudget, world: World): string {
  return `${Object.values(budget).join(' ')} ${stateKey(world)}`
}
