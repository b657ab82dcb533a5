# A worker of Connect. Arguments are those of `barnabas connect start`; exec: it gets the signals itself.
# Its REST interface takes the login of the chart's own jobs. Connectors may read variables: the other users go.
REST_USER=$(printf '%s' "${USERS%%,*}" | tr -d '\r')
export REST_USER
unset USERS
exec barnabas connect start "$@"
