"""
Delays frames between the zones of a lab, because many kernels have no netem. It connects TAP
devices like a switch: a frame goes to the device of its receiver, or to all others if it has no
single one. Frames between two devices keep their order. It is Python, because Node has no ioctl.

The argument is JSON. `devices`: their names. `receivers`: the number of the device for each
hardware address. `millis[from][to]`: the delay in one direction. It prints `ready`, and ends when
its input is closed.
"""

import fcntl
import heapq
import itertools
import json
import os
import select
import struct
import sys
import time

# From linux/if_tun.h. With offloads, TCP passes up to 64 KiB as one frame, which saves CPU time.
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TAP, IFF_NO_PI, IFF_VNET_HDR = 0x0002, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x01, 0x02
# The receiver's address follows the header of the offloads.
RECEIVER = slice(10, 16)
FRAME_BYTES_MAX = 1 << 17


def open_device(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    request = struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI | IFF_VNET_HDR)
    fcntl.ioctl(device, TUNSETIFF, request)
    fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    return device


def forward(devices, receivers, millis):
    waiting = []
    numbers = itertools.count()
    while True:
        seconds = max(0, waiting[0][0] - time.monotonic()) if waiting else None
        readable = select.select([sys.stdin, *devices], [], [], seconds)[0]
        if sys.stdin in readable:
            return
        now = time.monotonic()
        for device in readable:
            source = devices.index(device)
            frame = os.read(device, FRAME_BYTES_MAX)
            receiver = receivers.get(frame[RECEIVER].hex(":"))
            for to in range(len(devices)) if receiver is None else [receiver]:
                if to != source:
                    due = now + millis[source][to] / 1000
                    heapq.heappush(waiting, (due, next(numbers), devices[to], frame))
        while waiting and waiting[0][0] <= now:
            os.write(*heapq.heappop(waiting)[2:])


order = json.loads(sys.argv[1])
opened = [open_device(name) for name in order["devices"]]
# A real network does not get slower when the servers are busy.
os.nice(-15)
print("ready", flush=True)
forward(opened, order["receivers"], order["millis"])
