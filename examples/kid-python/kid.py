# preforkd --kid 'python3 examples/kid-python/kid.py'
#
# An echo server with one slot. preforkd opens the listeners and sends an order over a pipe when a
# connection is waiting. The kid accepts it, answers over a second pipe, and then serves it.

import errno, os, select, signal, socket, sys

if os.environ.get('PREFORKD_PROTOCOL') != '1':
    sys.exit('this kid is started by preforkd, and speaks version 1 of its protocol')

commands = int(os.environ['PREFORKD_COMMAND_FD'])
status = int(os.environ['PREFORKD_STATUS_FD'])
listeners = [socket.socket(fileno=3 + n) for n in range(int(os.environ['LISTEN_FDS']))]

# Child processes must not inherit any of this.
for fd in [commands, status, *(listener.fileno() for listener in listeners)]:
    os.set_inheritable(fd, False)

# These terminal signals are meant for the parent. Python already ignores SIGPIPE.
for name in (signal.SIGINT, signal.SIGHUP, signal.SIGWINCH):
    signal.signal(name, signal.SIG_IGN)

# SIGTERM makes this pipe readable, so that it is handled between two commands.
terminated, wakeup = os.pipe()
os.set_blocking(wakeup, False)
signal.set_wakeup_fd(wakeup)
signal.signal(signal.SIGTERM, lambda *_: None)

def say(line):
    os.write(status, (line + '\n').encode('ascii'))  # one unbuffered write per line

def accept(listener, count):
    clients = []
    while len(clients) < count:
        try:
            client, _ = listener.accept()
        except BlockingIOError:
            break  # the backlog is empty
        except ConnectionError:
            continue  # that client has disconnected
        except OSError as error:
            return clients, errno.errorcode.get(error.errno, 'EUNKNOWN')
        client.setblocking(True)  # on some systems it inherits the listener's non-blocking mode
        clients.append(client)
    return clients, None

def serve(client):
    with client:
        while data := client.recv(65536):
            client.sendall(data)

def obey(word, *numbers):
    if word != 'accept':
        return  # ignore unknown commands from newer parents
    seq, listener, count = map(int, numbers)
    clients, failure = accept(listeners[listener], count)
    say(f'failed {seq} {len(clients)} {failure}' if failure else f'accepted {seq} {len(clients)}')
    for client in clients:
        try:
            serve(client)
        except OSError:
            pass  # the client has disconnected
        say(f'done {seq} 1')

say('idle 1')
lines, half = [], ''
while 'leave' not in lines:
    ready, _, _ = select.select([commands, terminated], [], [])
    if terminated in ready:
        say('leaving SIGTERM')
        break
    text = os.read(commands, 4096).decode('ascii')
    if text == '':
        break  # the parent has exited
    *lines, half = (half + text).split('\n')  # a read can return partial or multiple lines
    for line in lines:
        obey(*line.split(' '))
