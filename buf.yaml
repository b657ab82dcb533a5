version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  ignore:
    # Generated from proto/otlp-fields.txt.
    - proto/opentelemetry
  ignore_only:
    # Error number 0 is Kafka's NONE, and the numbers are Kafka's.
    ENUM_ZERO_VALUE_SUFFIX:
      - proto/barnabas/v1/error.proto
    # Each error is documented only in packages/core/protocol/src/error-table.ts.
    COMMENT_ENUM_VALUE:
      - proto/barnabas/v1/error.proto
    # KEDA's names.
    PACKAGE_VERSION_SUFFIX:
      - proto/externalscaler
    SERVICE_SUFFIX:
      - proto/externalscaler
    RPC_REQUEST_STANDARD_NAME:
      - proto/externalscaler
    RPC_RESPONSE_STANDARD_NAME:
      - proto/externalscaler
    RPC_REQUEST_RESPONSE_UNIQUE:
      - proto/externalscaler
breaking:
  use:
    - WIRE_JSON
    # WIRE_JSON alone allows the removal of a method or service.
    - RPC_NO_DELETE
    - PACKAGE_SERVICE_NO_DELETE
  ignore:
    # Internal services only need to interoperate with adjacent releases. See docs/adr/0004.
    - proto/barnabas/internal
