# Sets grpcurl's options from the TLS settings and credentials in the environment (../README.md#tls-and-authentication).
connection=(-plaintext)
if [[ ${BARNABAS_CA:-} ]]; then
  connection=(-cacert "$BARNABAS_CA")
  [[ ${BARNABAS_CERTIFICATE:-} ]] && connection+=(-cert "$BARNABAS_CERTIFICATE" -key "$BARNABAS_CERTIFICATE")
  if [[ ${BARNABAS_TOKEN:-} ]]; then
    export AUTHORIZATION="Bearer $BARNABAS_TOKEN"
  elif [[ ${BARNABAS_LOGIN:-} ]]; then
    AUTHORIZATION="Basic $(printf %s "$BARNABAS_LOGIN" | base64 | tr -d '\n')"
    export AUTHORIZATION
  fi
  # grpcurl expands the variable itself, so that the secret does not appear in the process list.
  [[ ${AUTHORIZATION:-} ]] && connection+=(-expand-headers -H 'authorization: ${AUTHORIZATION}')
fi
# These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
connection+=(-keepalive-time 5 -connect-timeout 4)
