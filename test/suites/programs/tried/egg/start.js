// Egg: a master, an agent that triggers the schedule, and two workers.
require('egg').startCluster({ baseDir: __dirname, workers: 2, port: Number(process.env.PORT) })
