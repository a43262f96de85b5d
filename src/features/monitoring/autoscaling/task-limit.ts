/** Finds out how many kids fit into `ulimit -u` and `pids.max`. Node.js aborts at these limits. */

import { pluralize } from '../../../common/format.js'
import type { Options } from '../../../options/registry.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import {
  lowestTaskLimit,
  readTasksOf,
  type TaskLimit,
} from '../../../system/processes/task-limit.js'

/** Node.js starts 7 threads at once, stack.c one, and libuv its thread pool at its first use. */
const nodeThreads = 8
const defaultThreadPoolSize = 4
/** A measurement may read every process on the machine. */
const measurementIntervalMs = 10_000

interface TaskBudget extends TaskLimit {
  readonly tasksPerKid: number
  readonly kidsThatFit: number
}

/** Measures when a kid comes up, and again and again only while a limit is within reach. */
export function watchTaskLimit(server: ServerView): ParentFeature {
  let budget: TaskBudget | undefined
  let dueAt = 0
  const measure = ({ parent }: ServerView): void => {
    if (parent === undefined || performance.now() < dueAt) return
    dueAt = performance.now() + measurementIntervalMs
    const previous = budget
    budget = parent.options.fixed ? undefined : measureTaskBudget(parent)
    if (budget?.kidsThatFit !== previous?.kidsThatFit)
      parent.dispatch({ type: 'taskLimit', kidsThatFit: budget?.kidsThatFit })
  }
  return {
    onTick() {
      if (budget !== undefined && server.parent?.state.kids.size !== 0) measure(server)
    },
    onEvent(event) {
      if (event.type === 'up') measure(server)
      if (event.type !== 'tasksShort' || budget === undefined) return
      const { name, limit, tasksPerKid } = budget
      const setting = name === 'pids.max' ? 'TasksMax=, --pids-limit' : 'LimitNPROC='
      server.log.warn(
        { event: 'pool.task_limited', kids: event.kids },
        `the task limit allows no more than ${pluralize(event.kids, 'kid')}: ${name} (${setting}) is ${limit}, and each kid may need ${pluralize(tasksPerKid, 'thread')}`,
      )
    },
  }
}

function measureTaskBudget(parent: ParentView): TaskBudget | undefined {
  const { kids, settings } = parent.state
  const pids = [...kids.keys()].flatMap((kid) => parent.pidOf(kid) ?? [])
  const threadCounts = pids.map((pid) => readTasksOf(pid).threads)
  const tasksPerKid = Math.max(expectedTasksPerKid(parent.options), ...threadCounts)
  // A reload may double the pool.
  const limit = lowestTaskLimit(pids[0] ?? process.pid, 2 * settings.maxKids * tasksPerKid)
  if (limit === undefined) return undefined
  const tasksForKids = threadCounts.reduce((sum, count) => sum + count, limit.free)
  return { ...limit, tasksPerKid, kidsThatFit: Math.floor(tasksForKids / tasksPerKid) }
}

function expectedTasksPerKid({ serves, env }: Options): number {
  if (!usesBuiltinKid(serves)) return 1
  const threadPoolSize = Number(env?.UV_THREADPOOL_SIZE ?? process.env.UV_THREADPOOL_SIZE)
  return nodeThreads + (threadPoolSize > 0 ? threadPoolSize : defaultThreadPoolSize)
}
