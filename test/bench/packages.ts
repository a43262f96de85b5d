/** Installs the other servers and the apps' packages, outside the project. */

import { installManifest } from '../suites/programs/folder.js'

export const wattVersion = '3.65.0'

/** Returns their folder. Only the first run installs anything. */
export function installPackages(): string {
  const manifest = {
    private: true,
    // npm skips optional packages that need a newer Node.js, as Watt does on Node.js 20. So a
    // different version must trigger a reinstall.
    description: `for Node.js ${process.versions.node.split('.')[0]}`,
    // Watt needs it too. If it were optional, npm would skip it along with Watt.
    dependencies: { fastify: '5.12.8' },
    optionalDependencies: {
      pm2: '7.0.4',
      wattpm: wattVersion,
      '@platformatic/node': wattVersion,
      express: '5.3.0',
      ioredis: '6.2.0',
      'pino-http': '11.0.0',
      next: '16.5.2',
      react: '19.3.1',
      'react-dom': '19.3.1',
      '@fastify/under-pressure': '9.2.0',
    },
  }
  return installManifest('preforkd-bench', JSON.stringify(manifest))
}
