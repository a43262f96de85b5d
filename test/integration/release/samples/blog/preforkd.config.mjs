// Generated from ecosystem.config.js by preforkd migrate. Test it with: preforkd --check

export default [
  {
    name: 'blog',
    app: './server.js',
    kids: 2,
    maxRss: '300MiB',
    stopTimeout: '5s',
    retryStart: 'on',
    killChildren: 'on',
    env: { NODE_ENV: 'production', PORT: '8001' },
    // TODO cron_restart: add this to your crontab: 0 4 * * * /usr/bin/node /srv/node_modules/preforkd/dist/cli/main.js ctl --name blog reload
  },
  {
    name: 'feed',
    app: './server.js',
    appArgs: ['--feed'],
    single: true,
    retryStart: 'on',
    killChildren: 'on',
    env: { PORT: '8002' },
    // single: the old copy exits before the new one starts: if the app can run twice, set kids to 1 instead for overlapping reloads
  },
]
