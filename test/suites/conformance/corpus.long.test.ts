/**
 * Compares HTTP behavior with plain Node.js on a public corpus of probes, if HTTP_PROBES names its
 * folder.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { checkApps } from './check-apps.js'
import { corpusSkipReason, readCorpus } from './corpus.js'

t.test(
  'HTTP conformance: responses match plain Node.js for the public corpus',
  { skip: corpusSkipReason },
  (t) => checkApps(t, readCorpus()),
)

t.test(
  'readCorpus: parses a corpus, or throws an error with the file name and the cause',
  async (t) => {
    const folder = t.testdir()
    const file = join(folder, 'corpus.json')
    const readCorpusText = (text: string) => {
      writeFileSync(file, text)
      return readCorpus(folder)
    }
    const failsWith = (cause: RegExp) => ({ message: cause })
    t.throws(() => readCorpus(folder), failsWith(/corpus\.json: ENOENT/))
    t.throws(() => readCorpusText('[{'), failsWith(/corpus\.json: .*JSON/))
    t.throws(() => readCorpusText('[]'), failsWith(/corpus\.json: .*Too small/))
    t.throws(
      () => readCorpusText('[{"src":"a","name":"b","parts":["?"]}]'),
      failsWith(/corpus\.json: .*base64/),
    )
    const [probe] = readCorpusText('[{"src":"a","name":"b","parts":["R0VU"]}]')
    t.strictSame(probe, { source: 'a', name: 'b', parts: [Buffer.from('GET')] })
  },
)
