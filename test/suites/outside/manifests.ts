/** The parsed manifests from examples/kubernetes. */

import { readdirSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseAllDocuments } from 'yaml'

const folder = fileURLToPath(new URL('../../../examples/kubernetes/', import.meta.url))

export interface Manifest {
  readonly apiVersion: string
  readonly kind: string
  // biome-ignore lint/suspicious/noExplicitAny: each kind has its own spec, which the API schema checks.
  readonly spec: any
}

export const manifests: readonly Manifest[] = readdirSync(folder)
  .filter((file) => file.endsWith('.yaml'))
  .flatMap((file) => parseAllDocuments(readFileSync(`${folder}${file}`, 'utf8')))
  .map((document) => document.toJS() as Manifest)

/** Finds the manifest of a kind. There is only one of each. */
export function manifestOf(kind: string): Manifest {
  const [found] = manifests.filter((manifest) => manifest.kind === kind)
  if (found === undefined) throw new Error(`examples/kubernetes has no ${kind}`)
  return found
}
