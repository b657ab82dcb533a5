# Writes the command line's profile from BOOTSTRAP, CONNECT, the mounted certificates and the first of USERS.
export BARNABAS_PROFILE="${PROFILE_DIR:-/tmp}/client.properties"
first_user() { # properties, url or json
  USERS=$USERS node -e '
    const text = process.env.USERS;
    let name, password;
    try {
      if (/^\s*\{\s*"/.test(text)) [[name, password]] = Object.entries(JSON.parse(text));
      else [, name, password] = /([^,:\s][^,:\r\n]*?)\s*:(.*?)(?:[,\r\n]+(?:[^,:\r\n]+:|\s*$)|$)/s.exec(text);
    } catch {
      console.error("The users Secret is invalid. It must list USER:PASSWORD pairs, or be a JSON object.");
      process.exit(1);
    }
    const escaped = (value) => value.replace(/\W/g, (unit) => "\\u" + unit.charCodeAt(0).toString(16).padStart(4, "0"));
    console.log({
      properties: "sasl.username=" + escaped(name) + "\nsasl.password=" + escaped(password),
      url: encodeURIComponent(name + ":" + password) + "@",
      json: JSON.stringify({ [name]: password }),
    }[process.argv[1]]);
  ' "$1"
}
# Commands may run concurrently, so the file is replaced atomically.
draft=$(mktemp "$BARNABAS_PROFILE.XXXXXX")
{
  echo "bootstrap.servers=$BOOTSTRAP"
  protocol=PLAINTEXT
  if [ -e /etc/barnabas-tls/ca.crt ]; then
    protocol=SSL
    echo "ssl.truststore.location=/etc/barnabas-tls/ca.crt"
    echo "ssl.keystore.location=/etc/barnabas-tls"
  fi
  if [ -n "${USERS:-}" ]; then
    protocol=SASL_SSL
    first_user properties || exit 1
  fi
  echo "security.protocol=$protocol"
} > "$draft"
mv "$draft" "$BARNABAS_PROFILE"
if [ -n "${CONNECT:-}" ]; then
  export BARNABAS_CONNECT_URL="http://$CONNECT"
  if [ "$protocol" != PLAINTEXT ]; then
    export NODE_EXTRA_CA_CERTS=/etc/barnabas-tls/ca.crt
    BARNABAS_CONNECT_URL="https://${USERS:+$(first_user url)}$CONNECT"
  fi
fi
