#!/bin/sh
# Builds the native code. npm runs this, with node-gyp on the PATH.
set -eu
cd "$(dirname "$0")/../native"
export MAKEFLAGS='-s --no-print-directory'

# The Makefile that node-gyp generates works only in the directory that it was generated in.
stamp=build/configured-in
if [ ! -f build/Makefile ] || [ "$(cat "$stamp" 2>/dev/null)" != "$(pwd -P)" ]; then
  node-gyp clean configure --silent
  pwd -P >"$stamp"
fi
node-gyp build --silent
