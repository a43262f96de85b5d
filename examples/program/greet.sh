#!/bin/sh
# A shell script that runs once per connection. Start it with:
#
#   npx preforkd --program 'sh examples/program/greet.sh' --slots 8
#
# Then, in another terminal (bash):
#
#   exec 3<> /dev/tcp/127.0.0.1/8000; echo Ada >&3; cat <&3
#
# stdin and stdout are connected to the client, and stderr goes to the log.

echo "Who is it that calls from $TCPREMOTEIP?"
read -r name || exit 1
echo "greeting $name" >&2
echo "Hello $name, this is process $$."
