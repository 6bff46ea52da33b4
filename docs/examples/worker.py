"""A job queue by gRPC. With arguments it adds these jobs; without, it does jobs until none is left.

Generate its modules first, after `pip install grpcio-tools`:

    python3 -m grpc_tools.protoc -I ../../src/proto/schemas/quorate/v1 --python_out=. --grpc_python_out=. quorate.proto
"""

import os
import sys

import grpc
import quorate_pb2 as messages
import quorate_pb2_grpc

target = os.environ.get("QUORATE_TARGETS", "localhost:5555").split(",")[0]
quorate = quorate_pb2_grpc.QuorateStub(grpc.insecure_channel(target))

# If this program fails, run it again: the idempotency key prevents a second job.
for job in sys.argv[1:]:
    quorate.Append(messages.AppendRequest(stream="tasks", records=[job.encode()], idempotency_key=job))

if len(sys.argv) == 1:
    # If this worker dies, its lease ends, and another worker gets its job.
    lease = quorate.GrantLease(messages.GrantLeaseRequest(ttl_millis=30_000)).lease
    worker = {"stream": "tasks", "group": "workers", "lease": lease}
    while records := quorate.Receive(messages.ReceiveRequest(**worker, wait_millis=500)).records:
        print("doing", records[0].data.decode())
        quorate.Acknowledge(messages.AcknowledgeRequest(**worker, seqs=[records[0].seq]))
        quorate.KeepAlive(messages.LeaseRequest(lease=lease))
    quorate.RevokeLease(messages.LeaseRequest(lease=lease))
