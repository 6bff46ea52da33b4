"""A plugin of pytest for python.ts. It adapts the surroundings of the tests, not the tests."""

import os
import socket

import etcd3
from hypothesis import HealthCheck, settings

# Each example starts etcdctl. The tests are older than this check of hypothesis.
settings.register_profile("default", max_examples=5, suppress_health_check=[HealthCheck.function_scoped_fixture])
settings.load_profile("default")

# Some tests of etcd3 expect the server at etcd's port, and all of etcd3gw.
port = int(os.environ["SERVER_PORT"])
etcd3.client.__defaults__ = ("127.0.0.1", port, *etcd3.client.__defaults__[2:])
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda host, asked, *rest, **named: resolve(host, port if asked == 2379 else asked, *rest, **named)
