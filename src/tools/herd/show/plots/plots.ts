/** Selects the plots for a run, and gives each a file name, a section and a caption. */

import { pluralize } from '../../../../common/format.js'
import type { ShapeName } from '../../load-shapes.js'
import type { ResultLine, TimelineLine } from '../../results.js'
import { strategyNames } from '../../strategies.js'
import { groupMeasurements, type MeasurementGroup } from '../aggregate.js'
import { drawBurstDrainPlot } from './drain-plot.js'
import { drawParetoPlot } from './pareto-plot.js'
import { drawPercentilesPlot } from './percentiles-plot.js'
import type { NamedPlot, Plot } from './plot.js'
import { drawBacklogPlot } from './queue-plot.js'
import { drawConnectionSharesPlot, drawLorenzPlot } from './shares-plot.js'
import { drawContextSwitchPlot } from './switches-plot.js'
import { drawTimelinePlot } from './timeline-plot.js'

/** Plots that share a heading and a caption. */
export interface PlotGroup {
  readonly heading: string
  readonly caption: string
  /** The shapes whose warnings apply to these plots. */
  readonly shapes: readonly ShapeName[]
  readonly plots: readonly NamedPlot[]
}

type PlotRenderer = (cells: readonly MeasurementGroup[], title: string) => Plot

const kindLabels = { lab: 'the lab', server: 'servers' } as const

/**
 * The shapes that get a backlog plot. `stall` shows connections stuck behind a busy kid, and
 * `saturate` whether clients wait for kids at all. A burst ends between two samples, so it gets a
 * drain plot instead. The other shapes have almost no backlog.
 */
const shapesWithBacklogPlot: readonly ShapeName[] = ['stall', 'saturate']

function hasBacklogSamples({ measurements }: MeasurementGroup): boolean {
  return measurements.some(({ queueDepth }) => queueDepth.length > 0)
}

/** Returns all plots for which there is data. */
export function buildPlots(lines: readonly ResultLine[]): PlotGroup[] {
  const cells = groupMeasurements(lines)
  const groups: PlotGroup[] = [
    {
      heading: 'Context switches by number of kids',
      caption:
        'Each connection arrives while all kids are waiting. A line that rises with the number of kids shows a thundering herd: every additional kid is woken needlessly. A flat line means that only the kids that are needed wake up.',
      shapes: ['sweep'],
      plots: sweepPlots(cells),
    },
    {
      heading: 'Who woke when',
      caption:
        'Each row is a kid, and each column is a connection. A mark is a kid that woke: filled if it got the connection, hollow if it woke for nothing and went back to sleep. A herd fills whole columns.',
      shapes: ['trickle'],
      plots: timelinePlots(lines),
    },
    {
      heading: 'Latency by percentile',
      caption:
        'The right side shows the slowest connections: the time within which 99 or 99.9 % of all connections were answered. The bars at 99 % show the range across rounds. If two bars overlap, the difference may be noise.',
      ...plotsByShape(cells, ['open', 'stall', 'trickle'], 'latency', drawPercentilesPlot),
    },
    {
      heading: 'CPU cost versus tail latency',
      caption:
        'Cheap strategies are on the left, and fast ones are at the bottom. The dashed line joins the strategies that no other strategy beats on both. The crosses show the range across rounds.',
      ...plotsByShape(cells, ['open', 'stall'], 'cost', drawParetoPlot),
    },
    {
      heading: 'How a burst drains',
      caption:
        'One connection per kid arrives at the same moment. A steep line means fast replies. A line ends when the last client has its reply.',
      ...plotsByShape(cells, ['burst'], 'drain', drawBurstDrainPlot),
    },
    {
      heading: 'Queue depth over time',
      caption:
        'The height is the number of connections waiting to be accepted; all rows of a plot use the same scale. Under stall, a queue that lasts 50 ms is stuck behind a busy kid while other kids are idle. Under saturate, a full row means that clients are waiting for the server, and an empty row means that the server is waiting for clients. Connections that have been accepted but are not being served yet are not included (cluster-rr has such connections).',
      ...plotsByShape(
        cells.filter(hasBacklogSamples),
        shapesWithBacklogPlot,
        'queue-depth',
        drawBacklogPlot,
      ),
    },
    {
      heading: 'Who gets the connections',
      caption:
        'Each bar is a kid, the busiest first. The dashed line marks an equal share. A few tall bars are not a problem in themselves, because busy kids have warm caches. Nor does an even distribution mean that no connection waits, as the stall plots show.',
      ...plotsByShape(cells, ['trickle', 'open', 'saturate'], 'shares', drawConnectionSharesPlot),
    },
    {
      heading: 'Lorenz curves',
      caption:
        'The cumulative share of the load, starting with the least busy kids. The diagonal is an equal distribution. The lower the line, the more of the work is done by a few kids.',
      ...plotsByShape(cells, ['open'], 'lorenz', drawLorenzPlot),
    },
  ]
  return groups.filter(({ plots }) => plots.length > 0)
}

/**
 * One plot per shape and kid count. The lab's strategies and the real servers get separate plots,
 * because they are not comparable.
 */
function plotsByShape(
  cells: readonly MeasurementGroup[],
  shapes: readonly ShapeName[],
  filePrefix: string,
  draw: PlotRenderer,
): Pick<PlotGroup, 'shapes' | 'plots'> {
  const plots = shapes.flatMap((shape) => {
    const sizes = [...new Set(cells.filter((cell) => cell.shape === shape).map(({ kids }) => kids))]
    return sizes.flatMap((kids) =>
      groupByKind(cells.filter((cell) => cell.shape === shape && cell.kids === kids)).map(
        ([kind, group]): NamedPlot => [
          `${filePrefix}-${shape}-${kids}-${kind}`,
          draw(group, `${shape}, ${pluralize(kids, 'kid')}: ${kindLabels[kind]}`),
        ],
      ),
    )
  })
  return { shapes, plots }
}

function sweepPlots(cells: readonly MeasurementGroup[]): NamedPlot[] {
  const sweep = cells.filter(({ shape }) => shape === 'sweep')
  // The real servers come first, as in the verdict.
  return groupByKind(sweep)
    .reverse()
    .map(([kind, group]) => [
      `switches-${kind}`,
      drawContextSwitchPlot(group, `sweep: ${kindLabels[kind]}`),
    ])
}

function groupByKind(cells: readonly MeasurementGroup[]) {
  return (['lab', 'server'] as const)
    .map((kind) => [kind, cells.filter((cell) => cell.kind === kind)] as const)
    .filter(([, group]) => group.length > 0)
}

/** One timeline plot per strategy, in the standard order. */
function timelinePlots(lines: readonly ResultLine[]): NamedPlot[] {
  const strategyIndex = ({ strategy }: TimelineLine) => strategyNames.indexOf(strategy)
  return lines
    .filter((line) => line.type === 'timeline')
    .sort((a, b) => strategyIndex(a) - strategyIndex(b))
    .map((line) => [`timeline-${line.strategy}`, drawTimelinePlot(line, line.strategy)])
}
