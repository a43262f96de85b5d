/** Renders the CPU time of the features, relative to their plain equivalents. Pure. */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import {
  featureClientCount,
  featureScenario,
  features,
  inputSizes,
  logQueries,
} from '../features.js'
import type { Results, Server } from '../results.js'
import { formatMeasure, formatNumber, formatQuartiles, listServers, Series } from './samples.js'

const columnTitles: Partial<Record<Server, string>> = {
  preforkd: 'Command / plain',
  library: 'Library / plain',
  before: 'Other build / plain',
}

export function renderFeatures(results: Results): string[] {
  const { warmUpSeconds, rounds, turnSeconds } = results.plan.features
  const servers = listServers(results, ['preforkd', 'library', 'before'])
  const tables = inputSizes.map((size) => {
    const title = `${formatNumber(size.bytes)} bytes, ${formatNumber(size.lines)} lines`
    const rows = [...features, ...logQueries].map((feature) => {
      const seriesOf = (server: Server) =>
        new Series(results, 'features', featureScenario(feature, size), server)
      const plain = seriesOf('node')
      const ratios = servers.map((server) => seriesOf(server).ratiosTo(plain, 'cpuUs'))
      return [feature.title, formatMeasure(plain.median('cpuUs')), ...ratios.map(formatQuartiles)]
    })
    const ratioTitles = servers.map((server) => columnTitles[server] ?? server)
    return markdownTable([title, 'Plain CPU, us', ...ratioTitles], rows)
  })
  const caption = `Each server has ${featureClientCount} clients, and warms up for ${warmUpSeconds}
    s. Rounds: ${rounds}, of ${turnSeconds} s or one run of \`logs\`.`
  return [wrapText(caption), ...tables]
}
