/**
 * Decides which test files share a process, because starting one costs more than many of the
 * tests. A file's group depends only on its own path, so a new file regroups nothing.
 */

import { createHash } from 'node:crypto'

/** These tests count the open resources of their process, so each needs its own. */
const isolatedPaths =
  /^unit\/(system\/|parent\/server\/open-listeners|features\/(serving\/(listeners\/socket-activation\/adopt|http\/(apps|upgrade\.))|operations\/service\/notify))/

const slowPaths =
  /^(suites\/(drain|explore|faults|conformance\/conversations)\/[^/]+|integration\/(pdf-example|process\/large-responses))\.long\./

const otherFiles = { name: 'other', processes: 4 }

/**
 * A file belongs to the last row that matches its path below test/, or else to `otherFiles`. A hash
 * of the path spreads the files of a row over its processes. The rows start in this order, slowest
 * first, so that the run does not end up waiting for one process.
 */
const rows = [
  // These need the last release, and build it only once.
  { name: 'release', paths: /^integration\/release\/(?!handover)/, processes: 1 },
  // Each of these takes minutes, so together they would be the last process to end.
  { name: 'slow', paths: slowPaths, processes: Infinity },
  { name: 'simulated users', paths: /^integration\/simulated-users\//, processes: 1 },
  { name: 'process', paths: /^integration\/process\/(?!large-responses)/, processes: 6 },
  { name: 'cli', paths: /^(integration|unit)\/cli\//, processes: 6 },
  otherFiles,
  { name: 'features', paths: /^(unit\/features|integration\/admin)\//, processes: 6 },
  { name: 'pure', paths: /^unit\/(core|options|protocol|kid\/runtime\/scheduler)\//, processes: 1 },
  { name: 'isolated', paths: isolatedPaths, processes: Infinity },
]

function rowOf(file) {
  const path = file.replace(/^test\//, '')
  return rows.findLast(({ paths }) => paths?.test(path)) ?? otherFiles
}

function hashOf(file) {
  return createHash('sha256').update(file).digest().readUInt32BE()
}

/**
 * Returns the groups in the order in which to start them.
 * @param {readonly string[]} files
 * @returns {{ name: string, files: string[] }[]}
 */
export function groupIntoProcesses(files) {
  return rows.flatMap((row) => {
    const members = files.filter((file) => rowOf(file) === row).sort()
    if (row.processes === Infinity) return members.map((file) => ({ name: file, files: [file] }))
    return Array.from({ length: row.processes }, (_, index) => ({
      name: row.processes === 1 ? row.name : `${row.name} ${index + 1}/${row.processes}`,
      files: members.filter((file) => hashOf(file) % row.processes === index),
    })).filter(({ files }) => files.length > 0)
  })
}
