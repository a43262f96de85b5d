/** Writes the snapshot of the exported types, with API Extractor. */

import { basename, dirname, join } from 'node:path'
import { currentCheckout } from '../releases.js'

/** Writes a report of all types that `entryFile` exports or refers to. It names no source file. */
export async function writeApiReport(entryFile: string, reportFile: string): Promise<void> {
  // It loads a compiler of its own, which a normal run does not need.
  const { Extractor, ExtractorConfig, ExtractorLogLevel } = await import('@microsoft/api-extractor')
  const compilerOptions = { strict: true, module: 'nodenext', types: ['node'], skipLibCheck: true }
  const config = ExtractorConfig.prepare({
    configObject: {
      projectFolder: currentCheckout,
      mainEntryPointFilePath: entryFile,
      newlineKind: 'lf',
      compiler: { overrideTsconfig: { compilerOptions, files: [entryFile] } },
      apiReport: {
        enabled: true,
        reportFileName: basename(reportFile, '.api.md'),
        reportFolder: dirname(reportFile),
        reportTempFolder: dirname(entryFile),
        includeForgottenExports: true,
      },
      // Its advice on release tags and exports would put paths into the report.
      messages: { extractorMessageReporting: { default: { logLevel: ExtractorLogLevel.None } } },
    },
    configObjectFullPath: undefined,
    packageJsonFullPath: join(currentCheckout, 'package.json'),
  })
  const errors: string[] = []
  const { succeeded } = Extractor.invoke(config, {
    localBuild: true,
    messageCallback(message) {
      if (message.logLevel === ExtractorLogLevel.Error) errors.push(message.text)
      message.handled = true
    },
  })
  if (!succeeded) throw new Error(`API Extractor failed: ${errors.join('; ')}`)
}
