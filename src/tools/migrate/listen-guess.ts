/**
 * Guesses whether an app listens, which pm2 does not record. An app that does not needs
 * `listen: 'off'`, because a kid is otherwise up only once it listens.
 */

import type { AppSource } from './source-scan.js'

interface ListenEvidence {
  /** The app's name and the name of its script. */
  readonly appAndScriptNames: string
  /** Whether its variables or arguments name a port. */
  readonly hasPort: boolean
  /** Whether it asks for cluster mode or for several instances. */
  readonly isClustered: boolean
  /** Whether the script is a package's command, such as `next`, and not the app's own code. */
  readonly isPackageCommand: boolean
  readonly source: AppSource
  /** All the code that the app may load. Undefined if that is unknown. */
  readonly reachableSource: AppSource | undefined
}

interface ListenGuess {
  readonly isServer: boolean
  /** Why this is likely. Undefined if the app clearly listens. */
  readonly reason?: string
}

const jobNamePattern = createWordPattern('worker|queue|consumer|cron|scheduler|bot|job')
const serverNamePattern = createWordPattern(
  'server|api|web|www|http|site|backend|frontend|gateway|proxy',
)

/** Packages that create a server, some without any `listen()` in the app's own code. */
const serverPackagePattern = createWordPattern(
  'express|koa|fastify|hapi|restify|polka|hono|h3|nestjs|next|nuxt|astro|remix|vite|thinkjs|egg|' +
    'midwayjs|sails|adonisjs|loopback|feathersjs|strapi|keystone|payload|moleculer|probot|bolt|' +
    'colyseus|grpc|apollo|micro|uwebsockets|server|serve',
)

const listenCallPattern = /\.listen\s*\(/
const serverCreationPattern =
  /\bcreate\w*Server\b|\bnew\s+[\w.]*Server\s*\(|\bserve\s*\(|\bwebhook\s*:/

function createWordPattern(alternatives: string): RegExp {
  return new RegExp(`(^|[^a-z])(${alternatives})s?([^a-z]|$)`, 'i')
}

function createsServer({ code, importedPackages }: AppSource): boolean {
  return (
    serverCreationPattern.test(code) ||
    importedPackages.some((name) => serverPackagePattern.test(name))
  )
}

/** Whether the code creates a server and calls `listen()`. */
export function clearlyListens(source: AppSource): boolean {
  return listenCallPattern.test(source.code) && createsServer(source)
}

/** The strongest evidence comes first. Without any, it assumes a server. */
export function guessWhetherAppListens(facts: ListenEvidence): ListenGuess {
  const { hasPort, isClustered, isPackageCommand, source, reachableSource } = facts
  const { code, importedPackages } = source
  // Splits camel case, as in `mailWorker`.
  const names = facts.appAndScriptNames.replaceAll(/([a-z])([A-Z])/g, '$1 $2')
  const isNamedLikeJob = jobNamePattern.test(names)
  if (listenCallPattern.test(code) && !isPackageCommand) {
    const isClear = clearlyListens(source) && !isNamedLikeJob
    return isClear ? { isServer: true } : { isServer: true, reason: 'its code calls listen()' }
  }
  const hasNoServerCode =
    !isPackageCommand &&
    source.isComplete &&
    reachableSource !== undefined &&
    !listenCallPattern.test(reachableSource.code) &&
    !createsServer(reachableSource)
  const noServerCode = { isServer: false, reason: 'its code never listens' }
  if (hasNoServerCode && importedPackages.length === 0 && !source.hasIndirectImports)
    return noServerCode
  if (hasPort) return { isServer: true, reason: 'it has a port' }
  if (hasNoServerCode && isNamedLikeJob) return noServerCode
  if (isClustered) return { isServer: true, reason: 'it runs in cluster mode' }
  if (isNamedLikeJob) return { isServer: false, reason: 'its name suggests a background job' }
  if (hasNoServerCode && !serverNamePattern.test(names) && !/\benv\.PORT\b/.test(code)) {
    return noServerCode
  }
  return { isServer: true, reason: 'nothing shows the opposite' }
}
