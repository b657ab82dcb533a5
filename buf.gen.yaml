version: v2
# TypeScript for packages/core/protocol; other languages generate from proto/ with their own tools.
# ts-proto is used instead of protobufjs' generator for required fields, discriminated unions and checked 64-bit numbers.
# ts-proto 1.x, because the runtime of 2.x is slower with `bytes`.
plugins:
  - local: node_modules/.bin/protoc-gen-ts_proto
    out: packages/core/protocol/src/gen
    opt:
      - env=node
      - esModuleInterop=true
      - forceLong=number
      - oneof=unions
      - outputServices=generic-definitions
      - outputJsonMethods=false
      - outputPartialMethods=true
      - useExactTypes=false
      - unrecognizedEnum=false
      - removeEnumPrefix=true
      - importSuffix=.js
      - useOptionals=none
      - exportCommonSymbols=false
