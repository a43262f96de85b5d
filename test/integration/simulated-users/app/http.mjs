// An app for `--protocol http`.
import { createServer } from 'node:http'
import { recordAccept, serve } from './work.mjs'

export default createServer(serve).on('connection', recordAccept)
