module.exports = ({ baseDir }) => ({
  keys: 'only for tests',
  cluster: { listen: { hostname: '127.0.0.1' } },
  logger: { dir: `${baseDir}/logs` },
})
