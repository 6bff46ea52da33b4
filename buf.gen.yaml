# How bin/generate.js makes src/generated from src/proto (docs/adr/0129-one-schema.md).
version: v2
clean: true
plugins:
  # Our own messages have the shape of our own types: camel case, numbers, and null for "not set".
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/generated
    strategy: all
    types: [quorate.v1, quorate.peer.v1]
    opt:
      - useNullAsOptional=true
      - oneof=unions-value
      - &common >-
        importSuffix=.js,outputServices=generic-definitions,outputJsonMethods=false,useJsTypeOverride=true,useReadonlyTypes=true,useExactTypes=false,enumsAsLiterals=true,unrecognizedEnum=false,exportCommonSymbols=false
  # Those of others keep their names. Their clients may use all 64 bits of a number.
  - local: [node, node_modules/ts-proto/protoc-gen-ts_proto]
    out: src/generated
    strategy: all
    exclude_types: [quorate.v1, quorate.peer.v1]
    opt:
      - snakeToCamel=false
      - forceLong=bigint
      - *common
