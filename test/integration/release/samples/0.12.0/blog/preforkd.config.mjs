// Generated from ecosystem.config.js by preforkd migrate. Test it with: preforkd --check

export default {
  name: 'blog',
  app: './server.js',
  kids: 2,
  retryStart: 'on',
  stopSignal: 'SIGINT',
  killChildren: 'on',
  env: { PORT: '8001' },
}
