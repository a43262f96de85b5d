/**
 * Runs the real scheduler, journal writer, journal reader and core under random requests, pulls and
 * pauses, beside a kid that has only the pipe.
 */

import t from 'tap'
import { journalCapacity, maxJournalCount } from '../../../src/protocol/journal.js'
import { SimulatedKid } from '../../../src/tools/simulate/kid.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { schedulerViolations } from './consistency.js'
import { Random } from './random.js'
import { type FakeConnection, World } from './world.js'

/** The number of seeds. Use RUNS=5000 for an overnight run. */
const runCount = Number(process.env.RUNS ?? 40)
const never = Number.POSITIVE_INFINITY

/** A parent with one kid of an app. */
class AppWorld extends World {
  /** The connections in the order of their acceptance, which is the same in both worlds. */
  clients: FakeConnection[] = []
  recordCount = 0
  fullRingCount = 0

  constructor(
    slots: number,
    readonly hasJournal: boolean,
  ) {
    const timeouts = { hangTimeout: never, acceptTimeout: never, lateAfter: never }
    super(settingsWith({ slots, maxKids: 1, sendsPressureNotices: true, ...timeouts }), true)
    this.turn()
    this.kid.reportUp()
    const { journal } = this.kid.loop
    if (journal === undefined) return
    let streak = 0
    for (const method of ['recordResume', 'recordPark'] as const) {
      const record = journal[method].bind(journal)
      journal[method] = (connection) => {
        const isRecorded = record(connection)
        this.recordCount += Number(isRecorded)
        streak += Number(isRecorded)
        if (streak === journalCapacity && isRecorded) this.fullRingCount++
        return isRecorded
      }
    }
    const onRead = journal.onRead.bind(journal)
    let readCount = 0
    journal.onRead = (count) => {
      streak -= (count - readCount) & maxJournalCount
      readCount = count
      onRead(count)
    }
  }

  override spawn(number: number): void {
    const { settings, hasJournal } = this
    this.kids.set(number, new SimulatedKid(number, settings, this, this, { hasJournal }, true))
  }

  override serve(...args: Parameters<World['serve']>): FakeConnection {
    const connection = super.serve(...args)
    this.clients.push(connection)
    return connection
  }

  get kid(): SimulatedKid {
    return this.kids.get(1) as SimulatedKid
  }

  /** Lets the kid run its immediates and the timers that are due. */
  endKidTurn(): void {
    this.kid.io.runCheckPhase()
    for (const { timer, at } of this.timersOf(1)) {
      const { callback } = timer
      if (at > this.now) continue
      timer.callback = undefined
      callback?.()
    }
  }

  readCommands(): void {
    if (this.kid.io.hasPendingCommands) this.kid.io.onCommandsReadable?.()
  }

  /** Lets both processes run until the backlog is empty, and the parent knows everything. */
  settle(): void {
    const { statusPipe, commandPipe } = this.kid.io
    for (let round = 0; round < 1_000; round++) {
      this.now += 3
      this.readCommands()
      this.endKidTurn()
      this.parent.simulatedIo.readFromKid(1, never)
      this.parent.requestTurn()
      this.turn()
      const isQuiet =
        this.waiting === 0 && statusPipe.bufferedText + commandPipe.bufferedText === ''
      if (isQuiet && round >= 2) return
    }
    this.faults.push('the server does not settle')
  }

  /** What the parent knows. */
  get counts() {
    const { counters, kids } = this.parent.state
    const { accepted, done, cut, lost, kills } = counters
    const { held, parked, detached, stage } = kids.get(1) ?? {}
    return { accepted, done, cut, lost, kills: { ...kills }, held, parked, detached, stage }
  }
}

/** What the app does to one of its connections, by weight. */
function runAppMove(world: AppWorld, random: Random): void {
  const [choice, index] = [random.upTo(999), random.upTo(999)]
  const client = world.clients[index % world.clients.length]
  const connection = [...world.kid.connections].find((each) => each.servedConnection === client)
  if (client === undefined || connection === undefined) return
  const isWorking = connection.runningWork > 0
  if (choice < 2) client.destroy()
  else if (choice < 3 && isWorking) client.detach()
  else if (choice < 20 && isWorking) client.label('job')
  // A second request on a working connection is an HTTP/2 stream.
  else if (choice < 50 || !isWorking) client.ask(choice % 8 === 0)
  else client.park()
  if (!connection.isOpen) world.clients = world.clients.filter((each) => each !== client)
}

function runParentMove({ parent }: AppWorld, random: Random): void {
  const choice = random.upTo(9)
  if (choice < 4) parent.simulatedIo.readFromKid(1, random.pick([never, random.between(1, 40)]))
  else if (choice < 6) parent.pullJournals()
  else if (choice < 7) parent.actions.processOf(1)?.pipes?.readPendingStatuses()
  else if (choice < 8) parent.tick()
  else parent.runImmediates()
}

/** Returns the parent's counts after each phase. A seed makes the same moves in every world. */
function run(seed: number, hasJournal: boolean, phaseCount: number) {
  const random = new Random(seed, 'journal')
  const slots = random.pick([4, 12, 100, 100])
  const world = new AppWorld(slots, hasJournal)
  const history: object[] = []
  for (let phase = 0; phase < phaseCount && world.faults.length === 0; phase++) {
    for (let count = random.upTo(12 - world.clients.length); count > 0; count--) world.connect(0)
    world.settle()
    const { activeConnectionCount, parkedCount } = world.kid.scheduler
    const { counts } = world
    if (counts.held !== activeConnectionCount || counts.parked !== parkedCount)
      world.faults.push(`the parent has other counts than the kid in phase ${phase}`)
    world.faults.push(...schedulerViolations(world.kid))
    history.push(counts)
    // In percent of the moves. With 0, the parent is stopped, or the kid reads no command.
    const [parentShare, commandShare] = [random.pick([0, 1, 30]), random.pick([0, 20, 20])]
    const maxStepUs = random.pick([100, 1_000, 1_000, 10_000])
    for (let move = random.upTo(1_500); move > 0; move--) {
      world.now += random.upTo(maxStepUs) / 1_000
      runAppMove(world, random)
      if (random.chance(30)) world.endKidTurn()
      if (random.chance(commandShare)) world.readCommands()
      if (random.chance(parentShare)) runParentMove(world, random)
    }
  }
  return { history, world }
}

t.test(
  'journal: an honest kid is never killed, and the counts equal those of the pipe',
  async (t) => {
    let [recordCount, fullRingCount] = [0, 0]
    for (let seed = 1; seed <= runCount; seed++) {
      const { history, world } = run(seed, true, 8)
      t.strictSame([world.faults, history], [[], run(seed, false, 8).history], `seed ${seed}`)
      recordCount += world.recordCount
      fullRingCount += world.fullRingCount
    }
    t.ok(recordCount > 500 * runCount, `${recordCount} records were written`)
    t.ok(fullRingCount > runCount / 10, `the ring was full ${fullRingCount} times`)
  },
)

t.test('journal: the counts stay right when the count of records wraps around', async (t) => {
  const { world } = run(3, true, 500)
  t.strictSame(world.faults, [])
  t.ok(world.recordCount > maxJournalCount + journalCapacity, `${world.recordCount} records`)
})
