/**
 * The test app as a program that listens, which is what the systemd and Kubernetes examples run.
 */

import { createServer } from 'node:http'
import app from './app.mjs'

createServer(app).listen(3000)
