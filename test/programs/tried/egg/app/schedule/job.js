exports.schedule = { type: 'worker', interval: '1s' }
exports.task = async () => console.log(`job ran under primary ${process.ppid}`)
