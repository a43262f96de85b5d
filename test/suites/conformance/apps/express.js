// An Express app that responds once the body is parsed, or synchronously if there is no body.
import express from 'express'
import { echo } from './echo.js'

const app = express()
app.use(express.raw({ type: () => true }))
app.use((req, res) => res.send(echo(req, req.body?.length ?? 0)))
// The default error handler would log body errors to stderr, including local paths.
app.use((error, _req, res, _next) => res.status(error.status ?? 500).send(`${error.type}\n`))
export default app
