"""ZooKeeper's classic leader election. Each candidate creates an ephemeral sequential node, and the
lowest one leads. Every other watches only the node before its own.

Usage: pip install kazoo; python3 zk_election.py NAME
"""

import os
import signal
import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss

name = sys.argv[1] if len(sys.argv) > 1 else str(os.getpid())
client = KazooClient(os.environ.get("QUORATE_TARGETS", "127.0.0.1:5555"))
changed = threading.Event()


def wake(_event_or_state):
    changed.set()


def check(own):
    # Without a connection, the session may expire, and then another candidate leads.
    if not client.connected:
        return f"{name} stops until it is connected"
    nodes = sorted(client.get_children("/election"))
    if own not in nodes:
        sys.exit(f"{name} has lost its node")
    place = nodes.index(own)
    if place == 0:
        return f"{name} leads"
    if not client.exists(f"/election/{nodes[place - 1]}", watch=wake):
        changed.set()
    return f"{name} waits for {nodes[place - 1]}"


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
client.start()
client.add_listener(wake)
try:
    path = client.create("/election/n", name.encode(), ephemeral=True, sequence=True, makepath=True)
    while True:
        changed.clear()
        try:
            print(check(os.path.basename(path)), flush=True)
        except ConnectionLoss:
            continue
        changed.wait()
finally:
    # This deletes the node at once, so the next candidate need not wait for the session's timeout.
    client.stop()
