/**
 * The tests that `npm test` runs on other systems than Linux. The rest inspect processes through
 * /proc, or test what only Linux can do. `npm run suite -- posix` checks this list.
 */

/** Folders of test/unit whose tests start no process. */
const portableFolders = ['core', 'options', 'protocol', 'kid/runtime/scheduler']

/** Tests with real servers. They also run if they are long. */
const portableProcessTests = ['first-steps.long', 'serving', 'handlers', 'blocking']

/**
 * @param {readonly string[]} files the tests that would run on Linux
 * @returns {string[]}
 */
export function selectPortableTests(files) {
  return [
    ...files.filter((file) =>
      portableFolders.some((name) => file.startsWith(`test/unit/${name}/`)),
    ),
    ...portableProcessTests.map((name) => `test/integration/process/${name}.test.ts`),
  ]
}
