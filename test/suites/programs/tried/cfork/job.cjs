setInterval(() => console.log(`job ran under primary ${process.ppid}`), 1_000)
