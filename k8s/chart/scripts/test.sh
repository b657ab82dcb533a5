# `helm test`: writes a record and reads it back, through the gateways.
set -eu
topic=helm-test-$(date +%s)
barnabas cluster describe
barnabas topics create "$topic" --partitions 1
echo "hello from helm test" | barnabas produce "$topic"
barnabas consume "$topic" --from-beginning --max-messages 1 --timeout-ms 20000 | grep -q "hello from helm test"
barnabas topics delete "$topic"
if [ -n "${BARNABAS_CONNECT_URL:-}" ]; then barnabas connect plugins | grep -q FileSourceConnector; fi
echo "Produced a record and consumed it successfully"
