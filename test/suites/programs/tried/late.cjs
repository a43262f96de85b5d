// Starts listening only after 1.5 seconds.
setTimeout(() => require('./http.cjs'), 1_500)
