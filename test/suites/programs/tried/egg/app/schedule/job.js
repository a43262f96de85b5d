// The agent triggers it once in each generation. At SIGTERM, Egg ends its workers before the agent,
// and logs EPIPE if a job is due just then, also under plain node.
exports.schedule = { type: 'worker', immediate: true, interval: '1h' }
exports.task = async () => console.log(`job ran under primary ${process.ppid}`)
