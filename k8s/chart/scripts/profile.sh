# How the command line reaches the cluster and its workers of Connect: BOOTSTRAP and CONNECT, the certificates if they are
# mounted, the first of USERS.
export BARNABAS_PROFILE="${PROFILE_DIR:-/tmp}/client.properties"
{
  echo "bootstrap.servers=$BOOTSTRAP"
  protocol=PLAINTEXT
  if [ -e /etc/barnabas-tls/ca.crt ]; then
    protocol=SSL
    echo "ssl.truststore.location=/etc/barnabas-tls/ca.crt"
    echo "ssl.keystore.location=/etc/barnabas-tls"
  fi
  if [ -n "${USERS:-}" ]; then
    user=$(printf '%s' "${USERS%%,*}" | tr -d '\r')
    protocol=SASL_SSL
    printf 'sasl.username=%s\n' "${user%%:*}" | sed 's/\\/&&/g'
    printf 'sasl.password=%s\n' "${user#*:}" | sed 's/[\\[:blank:]]/\\&/g'
  fi
  echo "security.protocol=$protocol"
} > "$BARNABAS_PROFILE"
if [ -n "${CONNECT:-}" ]; then
  export BARNABAS_CONNECT_URL="http://$CONNECT"
  if [ "$protocol" != PLAINTEXT ]; then
    export NODE_EXTRA_CA_CERTS=/etc/barnabas-tls/ca.crt
    login=$(LOGIN="${user:-}" node -p 'encodeURIComponent(process.env.LOGIN)')
    BARNABAS_CONNECT_URL="https://${login:+$login@}$CONNECT"
  fi
fi
