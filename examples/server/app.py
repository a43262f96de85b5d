# A WSGI app for gunicorn (apt install gunicorn), supervised by preforkd. Start it with:
#
#   npx preforkd --listen web=127.0.0.1:8000 --server \
#     'gunicorn --bind fd://$(preforkd.sockets.web) --chdir examples/server app:app'
#
# Then run `curl http://127.0.0.1:8000/`. Send SIGHUP to the pid in the `ready` log line: a new
# gunicorn starts on the same socket, and the old one finishes its requests and exits. If you kill
# gunicorn, preforkd replaces it.

import os


def app(environ, start_response):
    start_response('200 OK', [('Content-Type', 'text/plain')])
    return [('hello from pid %d\n' % os.getpid()).encode()]
