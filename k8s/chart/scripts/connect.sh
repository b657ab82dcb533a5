# A worker of Connect. Arguments are those of `barnabas connect start`; exec: it gets the signals itself.
# Its REST interface takes the login of the chart's own jobs. Connectors may read variables: the other users go.
REST_USER=${USERS:+$(first_user json)}
export REST_USER
unset USERS
exec barnabas connect start "$@"
