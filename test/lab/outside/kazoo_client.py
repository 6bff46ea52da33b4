"""The client with kazoo and its recipe for locks; see workload.ts."""

import itertools
import json
import logging
import os
import random
import sys
import threading
import time
import traceback

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, KazooException, LockTimeout, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

workload = json.loads(sys.argv[1])
timeout = workload["timeoutMillis"] / 1000
pause = workload["pauseMillis"] / 1000
registers = [f"/registers/{at}" for at in range(workload["registers"])]
lock_register = "/locked"

# Calls may fail. The test notices a client that makes no progress.
failures = (KazooException, KazooTimeoutError)
printing = threading.Lock()
stopping = threading.Event()
writes = itertools.count(1)


def now_micros():
    return time.monotonic_ns() // 1000


def report(**line):
    with printing:
        print(json.dumps({"client": workload["client"], **line}), flush=True)


def connect(targets):
    retry = {"max_tries": -1, "max_delay": 1}
    client = KazooClient(",".join(targets), workload["ttlSeconds"], connection_retry=retry)
    client.start(timeout=120)
    return client


def get(client, register, sync=False, watch=None):
    """Returns the session too, because ZooKeeper orders calls only within one."""
    session = client.client_id
    if sync:
        client.sync_async(register).get(timeout=timeout)
    data, stat = client.get_async(register, watch).get(timeout=timeout)
    if session is None or client.client_id != session:
        raise KazooException("the session has changed")
    return str(session[0]), {"register": register, "value": data.decode(), "version": stat.version}


def read(client, register):
    """Returns the register's version."""
    begun = now_micros()
    _, seen = get(client, register, sync=True)
    report(op="read", **seen, begun=begun, ended=now_micros())
    return seen["version"]


def write(register, send, **line):
    """`send` takes the value, and returns the Stat."""
    value = f"{workload['client']}-{next(writes)}"
    begun = now_micros()
    try:
        line.update(version=send(value.encode()).version, outcome="ok")
    except BadVersionError:
        line.update(outcome="conflict")
    except NoNodeError:
        line.update(outcome="fenced")
    except failures:
        line.update(outcome="unknown")
    report(op="write", register=register, value=value, begun=begun, ended=now_micros(), **line)


def update(client):
    register = random.choice(registers)
    version = read(client, register)
    time.sleep(pause)
    condition = random.choice([{}, {"after": version}])
    expected = condition.get("after", -1)
    write(register, lambda data: client.set_async(register, data, expected).get(timeout=timeout), **condition)


def update_with_lock(client):
    lock = client.Lock("/lock")
    # It reports a timeout in this way if the connection was lost meanwhile.
    if not lock.acquire(timeout=20):
        raise LockTimeout()
    locked_at = now_micros()
    report(op="locked")
    version = read(client, lock_register)
    time.sleep(workload["holdMillis"] / 1000)

    def send(data):
        transaction = client.transaction()
        transaction.check(f"/lock/{lock.node}", 0)
        transaction.set_data(lock_register, data)
        fence, stat = transaction.commit_async().get(timeout=timeout)
        if isinstance(fence, Exception):
            raise fence
        return stat

    write(lock_register, send, after=version, token=int(lock.node[-10:]), lockedAt=locked_at)
    lock.release()


def keep_updating(client):
    while not stopping.wait(pause):
        try:
            update(client)
        except failures:
            pass


def keep_reading(client):
    while not stopping.wait(workload["readMillis"] / 1000):
        try:
            read(client, random.choice(registers))
        except failures:
            pass


def keep_locking():
    """After an error the session is closed, because the lock's node may be left."""
    while not stopping.is_set():
        client = connect(workload["targets"])
        try:
            while not stopping.wait(pause):
                update_with_lock(client)
        except failures:
            pass
        client.stop()
        client.close()


def watch(client, register):
    """Reads only when the watch has fired. kazoo also fires it when the connection is lost."""
    while True:
        fired = threading.Event()
        try:
            session, seen = get(client, register, watch=lambda _, fired=fired: fired.set())
        except failures:
            time.sleep(pause)
            continue
        now = now_micros()
        report(op="event", session=session, **seen, begun=now, ended=now)
        fired.wait()


def start(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def end_with_thread(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main():
    logging.disable()
    threading.excepthook = end_with_thread
    client = connect(workload["targets"])
    for register in [*registers, lock_register]:
        client.ensure_path(register)
    for register in registers:
        start(watch, client, register)
    threads = [start(keep_locking), *(start(keep_updating, client) for _ in range(3))]
    threads += [start(keep_reading, connect([target])) for target in workload["targets"]]
    sys.stdin.read()
    stopping.set()
    for thread in threads:
        thread.join()
    unread = [*registers, lock_register]
    while unread:
        try:
            read(client, unread[-1])
            unread.pop()
        except failures:
            time.sleep(pause)
    report(op="stopped")
    threading.Event().wait()


main()
