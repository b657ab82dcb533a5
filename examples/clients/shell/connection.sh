# Options of grpcurl: for a plain connection, or for TLS and a login, as variables say (../README.md#tls-and-authentication).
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
  # grpcurl puts the variable in, so that no list of processes shows it.
  [[ ${AUTHORIZATION:-} ]] && connection+=(-expand-headers -H 'authorization: ${AUTHORIZATION}')
fi
