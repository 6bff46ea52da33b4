"""kazoo against a server: a lock between two sessions, SASL, and TLS with a client certificate.

Usage: clients.py HOST:PORT FOLDER, where FOLDER has ca.crt, client.crt and client.key.
"""

import sys
import threading

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl

address, directory = sys.argv[1:]


def started(**options):
    client = KazooClient(address, **options)
    client.start(timeout=30)
    return client


plain = started()
sasl = started(sasl_options={"mechanism": "DIGEST-MD5", "username": "ann", "password": 'a"b'})
tls = started(
    use_ssl=True,
    ca=f"{directory}/ca.crt",
    certfile=f"{directory}/client.crt",
    keyfile=f"{directory}/client.key",
)
print(plain.server_version())

for name, client in [("sasl", sasl), ("tls", tls)]:
    client.create(f"/{name}", b"hidden", acl=[make_acl("auth", "", all=True)])
    print([(acl.id.scheme, acl.id.id) for acl in client.get_acls(f"/{name}")[0]])
    try:
        plain.get(f"/{name}")
    except NoAuthError:
        print("rejected")

assert plain.Lock("/lock").acquire()
waiter = threading.Thread(target=lambda: print(sasl.Lock("/lock").acquire(timeout=30)))
waiter.start()
plain.stop()
waiter.join()
sasl.stop()
tls.stop()
