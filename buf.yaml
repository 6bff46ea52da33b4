# The schemas of all gRPC APIs. `make check` lints them, and looks for changes that break clients.
version: v2
modules:
  - path: src/proto/schemas
lint:
  use: [STANDARD]
  except:
    # A transaction contains the requests of other methods, and several methods share a response.
    - RPC_REQUEST_RESPONSE_UNIQUE
    - RPC_REQUEST_STANDARD_NAME
    - RPC_RESPONSE_STANDARD_NAME
    - SERVICE_SUFFIX
  # Others have chosen the names in these.
  ignore:
    - src/proto/schemas/etcdserverpb
    - src/proto/schemas/etcdstoragepb
    - src/proto/schemas/grpc
    - src/proto/schemas/v3electionpb
    - src/proto/schemas/v3lockpb
breaking:
  use: [WIRE_JSON]
  # A server talks only to the page that it has served itself.
  ignore:
    - src/proto/schemas/quorate/console
