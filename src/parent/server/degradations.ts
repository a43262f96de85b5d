/** Explains what works less well on a host that lacks a facility of the kernel. */

import type { KidNumber } from '../../core/id-types.js'
import type { Options } from '../../options/registry.js'
import { isOptionInUse } from '../../options/set-options.js'
import { hasFacility, isHiddenInProc, type KernelFacility } from '../../system/facilities.js'
import { hasSharedMemory } from '../../system/files/shared-memory.js'
import type { Parent } from '../loop/parent.js'

/**
 * `visibleKids`: /proc, if there is one, shows the kids to their parent. `sharedMemory`: a memfd or
 * a temporary file can be created. The timerfd and the direct spawn are left out, because their
 * fallbacks cost only CPU time.
 */
export type HostRequirement =
  | Exclude<KernelFacility, 'timerfd' | 'memfd' | 'directSpawn'>
  | 'visibleKids'
  | 'sharedMemory'

interface Degradation {
  /** What is wrong with the host. */
  readonly cause: string
  /** What that costs, whatever the options. */
  readonly consequence: string
  /** What happens to options that are set. Features define some, so the names are plain strings. */
  readonly options?: Readonly<Record<string, string>>
  /** Set if the cause is a setting that users can change. It is then logged at every start. */
  readonly fixHint?: string
}

const withoutProcessFiles = {
  consequence:
    "there are no stack traces and no figures for the kids' CPU and memory, and memory does not limit the pool",
  options: { maxRss: 'has no effect', killRss: 'has no effect' },
}

/** What each requirement costs if it is not met. */
export const degradations: Readonly<Record<HostRequirement, Degradation>> = {
  tcpInfo: {
    cause: 'TCP_INFO reports nothing',
    consequence:
      'connections are accepted one at a time, waiting times are not measured, clients that gave up are noticed later, and no TCP client counts as a local proxy, so set keepAliveTimeout behind one',
    options: {
      shedAfter: 'sheds late, and only one connection at a time',
      skipGone: 'skips only clients that have reset their connection',
    },
  },
  socketFilter: {
    cause: 'a listener cannot lock out new clients',
    consequence:
      'a client that connects just as the server stops may be reset, so use stopDelay behind a load balancer',
  },
  ipv6: {
    cause: 'IPv6 is unavailable',
    consequence: 'a port without a host listens on IPv4 only',
  },
  procfs: { cause: '/proc is missing', ...withoutProcessFiles },
  visibleKids: {
    cause: '/proc hides the kids from their parent (hidepid, ProtectProc=)',
    ...withoutProcessFiles,
    fixHint:
      'remove that setting, give the parent CAP_SYS_PTRACE, or omit the option user if the parent already runs as that user',
  },
  signalMasks: {
    cause: '/proc does not show which signals a process handles',
    consequence: 'there are no stack traces, profiles or heap snapshots of kids',
  },
  pidfd: {
    cause: 'pidfd_open is unavailable',
    consequence: 'there are no stack traces, profiles or heap snapshots of kids',
  },
  peerCredentials: {
    cause: 'SO_PEERCRED does not identify the peer',
    consequence:
      'the clients of Unix sockets have no credentials, and only its file mode protects the control socket',
  },
  sharedMemory: {
    cause: 'memfd_create is unavailable, and no temporary directory is writable',
    consequence:
      "kids' requests and event loops are not measured, there are no stack traces, and a reload cannot compare error rates",
    options: { slowAfter: 'has no effect', canary: 'cannot compare error rates' },
  },
  seccomp: {
    cause: 'seccomp filters are unavailable',
    consequence: 'with the option user, kids run without the system call filter',
    options: { seccomp: 'has no effect' },
  },
  schedstat: {
    cause: '/proc/PID/schedstat is missing',
    consequence: 'a kid that waits for a CPU may be mistaken for a blocked one',
  },
  meminfo: {
    cause: '/proc/meminfo is missing',
    consequence: "the machine's memory does not limit the pool, so set maxKids",
  },
}

const degradationEntries = Object.entries(degradations) as [HostRequirement, Degradation][]

/** Returns whether the host meets a requirement. */
export type HostProbe = (requirement: HostRequirement) => boolean

/** Probes this host. `kidPid` is a kid that is up. */
export function probeHost(kidPid: number): HostProbe {
  return (requirement) => {
    if (requirement === 'visibleKids') return !isHiddenInProc(kidPid)
    return requirement === 'sharedMemory' ? hasSharedMemory() : hasFacility(requirement)
  }
}

/** The warnings for a server with these options. Probes only what the options depend on. */
export function degradationWarnings(options: Options, isMet: HostProbe): string[] {
  return degradationEntries.flatMap(
    ([requirement, { cause, consequence, fixHint, options: effects = {} }]) => {
      const affected = Object.entries(effects).filter(([name]) => isOptionInUse(options, name))
      if ((affected.length === 0 && fixHint === undefined) || isMet(requirement)) return []
      return [
        ...affected.map(([name, effect]) => `${name} ${effect} on this host: ${cause}`),
        ...(fixHint === undefined ? [] : [`${cause}, so ${consequence}: ${fixHint}`]),
      ]
    },
  )
}

/** The text for `--check`: all that is degraded, then the affected options. Empty if nothing is. */
export function describeDegradations(options: Options, isMet: HostProbe): string {
  const lines = degradationEntries.flatMap(
    ([requirement, { cause, consequence, fixHint, options: effects = {} }]) => {
      if (isMet(requirement)) return []
      const affected = Object.entries(effects).filter(([name]) => isOptionInUse(options, name))
      return [
        `degraded on this host: ${cause}: ${consequence}`,
        ...affected.map(([name, effect]) => `  ${name} ${effect}`),
        ...(fixHint === undefined ? [] : [`  to fix this, ${fixHint}`]),
      ]
    },
  )
  return lines.map((line) => `${line}\n`).join('')
}

/** Why the host does not meet these requirements, as a phrase. Undefined if it meets them all. */
export function explainUnmetRequirements(
  requirements: readonly HostRequirement[],
  isMet: HostProbe,
): string | undefined {
  const causes = requirements.filter((each) => !isMet(each)).map((each) => degradations[each].cause)
  return causes.length === 0 ? undefined : causes.join(', and ')
}

/** Logs the warnings when the first kid of a generation is up, and each warning only once. */
export class DegradationLog {
  readonly #logWarning: (message: string) => void
  readonly #loggedWarnings = new Set<string>()
  #checkedGeneration = 0

  constructor(logWarning: (message: string) => void) {
    this.#logWarning = logWarning
  }

  onKidUp(parent: Parent, kid: KidNumber): void {
    const generation = parent.state.kids.get(kid)?.generation ?? 0
    const pid = parent.pidOf(kid)
    if (generation <= this.#checkedGeneration || pid === undefined) return
    this.#checkedGeneration = generation
    for (const warning of degradationWarnings(
      parent.optionsOfGeneration(generation),
      probeHost(pid),
    )) {
      if (!this.#loggedWarnings.has(warning)) this.#logWarning(warning)
      this.#loggedWarnings.add(warning)
    }
  }
}
