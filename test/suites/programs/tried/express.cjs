// An Express app.
const express = require('express')
const app = express().use(express.text())
app.all('/', (_request, response) => setTimeout(() => response.send('served'), 5))
app.listen(process.env.PORT)
