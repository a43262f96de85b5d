// A (req, res) handler that responds synchronously, without waiting for the body.
import { echo } from './echo.js'

export default function app(request, response) {
  response.end(echo(request, 0))
}
