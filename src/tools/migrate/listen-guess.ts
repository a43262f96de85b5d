/**
 * Guesses whether an app listens, which pm2 does not record. An app that does not needs
 * `listen: 'off'`, because a kid is otherwise up only once it listens.
 */

import type { AppSource } from './source-scan.js'

export interface ListenFacts {
  /** The app's name and the name of its script. */
  readonly names: string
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

export interface ListenGuess {
  readonly listens: boolean
  /** Why this is likely. Undefined if the app clearly listens. */
  readonly reason?: string
}

const jobNames = matchWords('worker|queue|consumer|cron|scheduler|bot|job')
const serverNames = matchWords('server|api|web|www|http|site|backend|frontend|gateway|proxy')

/** Packages that create a server, some without any `listen()` in the app's own code. */
const serverPackages = matchWords(
  'express|koa|fastify|hapi|restify|polka|hono|h3|nestjs|next|nuxt|astro|remix|vite|thinkjs|egg|' +
    'midwayjs|sails|adonisjs|loopback|feathersjs|strapi|keystone|payload|moleculer|probot|bolt|' +
    'colyseus|grpc|apollo|micro|uwebsockets|server|serve',
)

const listenCall = /\.listen\s*\(/
const serverCreation = /\bcreate\w*Server\b|\bnew\s+[\w.]*Server\s*\(|\bserve\s*\(|\bwebhook\s*:/

function matchWords(alternatives: string): RegExp {
  return new RegExp(`(^|[^a-z])(${alternatives})s?([^a-z]|$)`, 'i')
}

function createsServer({ code, packages }: AppSource): boolean {
  return serverCreation.test(code) || packages.some((name) => serverPackages.test(name))
}

/** Whether the code creates a server and calls `listen()`. */
export function clearlyListens(source: AppSource): boolean {
  return listenCall.test(source.code) && createsServer(source)
}

/** The strongest evidence comes first. Without any, it assumes a server. */
export function guessListening(facts: ListenFacts): ListenGuess {
  const { hasPort, isClustered, isPackageCommand, source, reachableSource } = facts
  const { code, packages } = source
  // Splits camel case, as in `mailWorker`.
  const names = facts.names.replaceAll(/([a-z])([A-Z])/g, '$1 $2')
  const isNamedLikeJob = jobNames.test(names)
  if (listenCall.test(code) && !isPackageCommand) {
    const isClear = clearlyListens(source) && !isNamedLikeJob
    return isClear ? { listens: true } : { listens: true, reason: 'its code calls listen()' }
  }
  const hasNoServerCode =
    !isPackageCommand &&
    source.isComplete &&
    reachableSource !== undefined &&
    !listenCall.test(reachableSource.code) &&
    !createsServer(reachableSource)
  const noServerCode = { listens: false, reason: 'its code never listens' }
  if (hasNoServerCode && packages.length === 0 && !source.hasIndirectImports) return noServerCode
  if (hasPort) return { listens: true, reason: 'it has a port' }
  if (hasNoServerCode && isNamedLikeJob) return noServerCode
  if (isClustered) return { listens: true, reason: 'it runs in cluster mode' }
  if (isNamedLikeJob) return { listens: false, reason: 'its name suggests a background job' }
  if (hasNoServerCode && !serverNames.test(names) && !/\benv\.PORT\b/.test(code)) {
    return noServerCode
  }
  return { listens: true, reason: 'nothing shows the opposite' }
}
