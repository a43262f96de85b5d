#!/bin/sh
# Builds the native code. npm runs this, with node-gyp on the PATH.
set -eu
cd "$(dirname "$0")/../native"
export MAKEFLAGS='-s --no-print-directory'
# node-gyp prefers this variable to its own flag, and `npm run --silent` would hide its errors.
export npm_config_loglevel=error

# The Makefile that node-gyp generates works only in the directory that it was generated in.
stamp=build/configured-in
if [ ! -f build/Makefile ] || [ "$(cat "$stamp" 2>/dev/null)" != "$(pwd -P)" ]; then
  if ! node-gyp clean configure; then
    echo 'preforkd cannot configure its native build: if node-gyp could not download the headers of Node.js, set npm_config_nodedir to the directory that contains include/node' >&2
    exit 1
  fi
  pwd -P >"$stamp"
fi
node-gyp build
