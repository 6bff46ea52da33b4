# How bin/generate.js makes src/proto/generated from src/proto/schemas (docs/adr/0036).
version: v2
clean: true
plugins:
  # Our own messages have the shape of our own types: camel case, numbers, and null for "not set".
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated
    strategy: all
    types: [quorate.v1, quorate.console.v1]
    opt:
      - &shape useNullAsOptional=true,oneof=unions-value
      - outputJsonMethods=false
      - &common >-
        importSuffix=.ts,outputServices=generic-definitions,useJsTypeOverride=true,useReadonlyTypes=true,useExactTypes=false,enumsAsLiterals=true,unrecognizedEnum=false,exportCommonSymbols=false
  # The page of the console has the same types, with codecs for JSON.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated/json
    strategy: all
    types: [quorate.v1, quorate.console.v1]
    opt:
      - *shape
      - outputEncodeMethods=false
      - *common
  # The reports that the library returns, without codecs: its declarations may import no package.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated/types
    strategy: all
    types:
      - quorate.v1.TopResponse
    opt:
      - *shape
      - onlyTypes=true
      - *common
  # The core has the messages between servers, and those of the API only for operators' requests.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated/core
    strategy: all
    types:
      - quorate.peer.v1
      - quorate.v1.Quorate.Plan
      - quorate.v1.Quorate.Why
      - quorate.v1.Quorate.TransferLeader
      - quorate.v1.Quorate.Leave
      - quorate.v1.Quorate.RemoveMember
      - quorate.v1.Quorate.Drain
      - quorate.v1.Quorate.Undrain
      - quorate.v1.Quorate.CanStop
      - quorate.v1.Quorate.History
      - quorate.v1.Quorate.GetPolicy
      - quorate.v1.Quorate.SetPolicy
    opt:
      - *shape
      - outputJsonMethods=false
      - *common
  # The core's reports, also without codecs, because the library returns them.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated/core/types
    strategy: all
    types:
      - quorate.v1.StatusResponse
      - quorate.v1.PlanResponse
      - quorate.v1.WhyResponse
      - quorate.v1.HistoryResponse
      - quorate.v1.PolicyResponse
    opt:
      - *shape
      - onlyTypes=true
      - *common
  # Those of others keep their names. Their clients may use all 64 bits of a number.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/proto/generated
    strategy: all
    exclude_types: [quorate.v1, quorate.peer.v1, quorate.console.v1]
    opt:
      - outputJsonMethods=false
      - snakeToCamel=false
      - forceLong=bigint
      - *common
