"""Removes a server from the cluster, by gRPC: retire.py NAME. Stop the server first.

A lock lets only one operator do this at a time, and a transaction records who did it.
Generate the modules as for worker.py.
"""

import getpass
import os
import sys

import grpc
import quorate_pb2 as messages
import quorate_pb2_grpc

target = os.environ.get("QUORATE_TARGETS", "localhost:5555").split(",")[0]
quorate = quorate_pb2_grpc.QuorateStub(grpc.insecure_channel(target))
name = sys.argv[1]
key = f"retired/{name}".encode()

lease = quorate.GrantLease(messages.GrantLeaseRequest(ttl_millis=60_000)).lease
try:
    fence = quorate.Lock(messages.LockRequest(name="maintenance", lease=lease))
    # The fence makes the transaction fail if the lock was lost meanwhile.
    claim = quorate.Txn(
        messages.TxnRequest(
            fence=fence,
            compares=[messages.Compare(key=key, version=0)],
            success=[messages.Op(put=messages.PutRequest(key=key, value=getpass.getuser().encode()))],
            failure=[messages.Op(get=messages.GetRequest(key=key))],
        )
    )
    if not claim.succeeded:
        print("first asked for by", claim.results[0].get.keys[0].value.decode())
    if any(member.name == name for member in quorate.Members(messages.Empty()).members):
        print(quorate.RemoveMember(messages.RemoveMemberRequest(name=name)).message)
finally:
    quorate.RevokeLease(messages.LeaseRequest(lease=lease))  # This releases the lock, too.
