# The peer of main.js. It answers questions over a preforkd/ipc channel; see docs/reference/messages.md.

import json, os, struct

HEADER = struct.Struct('>IIBBBB')  # length, question ID, kind, encoding, type length, version
MESSAGE, QUESTION, ANSWER, REFUSAL, RELAY = range(5)
NONE, JSON, BYTES = range(3)

incoming = os.fdopen(3, 'rb')
outgoing = os.fdopen(4, 'wb', buffering=0)

def send(kind, type, data=None, number=0):
    if isinstance(data, bytes):
        form = BYTES
    else:
        form, data = (NONE, b'') if data is None else (JSON, json.dumps(data).encode())
    header = HEADER.pack(len(type) + len(data), number, kind, form, len(type), 0)
    frame = memoryview(header + type.encode('ascii') + data)
    while frame:
        frame = frame[outgoing.write(frame):]  # a write to a pipe can be partial

def receive():
    """Returns the kind, type, data and ID of the next frame, or None at end of file."""
    header = incoming.read(HEADER.size)
    if len(header) < HEADER.size:
        return None
    length, number, kind, form, type_length, _ = HEADER.unpack(header)
    body = incoming.read(length)
    data = body[type_length:]
    if form != BYTES:
        data = json.loads(data) if form == JSON else None
    return kind, body[:type_length].decode('ascii'), data, number

answers = {'sum': sum, 'reverse': lambda data: data[::-1]}

send(MESSAGE, 'up', os.getpid())
while message := receive():
    kind, type, data, number = message
    if kind != QUESTION:
        continue
    try:
        send(ANSWER, '', answers[type](data), number)
    except Exception as error:
        send(REFUSAL, '', str(error), number)
