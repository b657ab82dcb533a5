#!/bin/sh
# The image's entry point, also installed as barnabas-broker, barnabas-controller and barnabas-gateway. It ends with exec, so
# that the program receives the signals.
name=${0##*/}
case "$name" in
  barnabas-*) program=/app/services/${name#barnabas-}/bin/$name command=start ;;
  *) program=/app/packages/tools/cli/dist/bin.js command=${1:-start} ;;
esac

# Commands in a pod of the chart reach its cluster by themselves, as in `kubectl exec … -- barnabas topics list`.
client=${CLIENT_FILE:-/etc/barnabas/client.sh}
if [ "$command" != start ] && [ -z "${BARNABAS_PROFILE:-}${BARNABAS_BOOTSTRAP:-}" ] && [ -r "$client" ]; then
  . "$client"
fi

# The copies are on this container's volume. Options on the command line come later, and override these.
case "${1:-} ${2:-}" in
  'copies list' | 'copies dump' | 'copies remove')
    action=$2 config=${CONFIG_FILE:-/etc/barnabas/barnabas.yaml}
    shift 2
    [ ! -r "$config" ] || set -- --config "$config" "$@"
    set -- copies "$action" --data-dir /var/lib/barnabas "$@"
    ;;
esac

# Half of a container's memory is for the heap: by itself Node takes 2 to 4 GB at most. Several brokers of a pod share it
# themselves.
cgroup=${CGROUP_DIR:-/sys/fs/cgroup}
limit=$(cat "$cgroup/memory.max" 2>/dev/null || cat "$cgroup/memory/memory.limit_in_bytes" 2>/dev/null || echo max)
# Without a limit, cgroup v1 reports a number of 19 digits.
if [ "$limit" != max ] && [ ${#limit} -lt 19 ] && [ -z "${BARNABAS_BARNABAS_BROKERS_PER_MACHINE:-}" ]; then
  case "${NODE_OPTIONS:-}" in
    *max-old-space-size* | *max_old_space_size*) ;;
    *) export NODE_OPTIONS="${NODE_OPTIONS:+$NODE_OPTIONS }--max-old-space-size=$((limit / 2097152))" ;;
  esac
fi
# By default glibc keeps large freed buffers resident, where the heap cannot use them. Gateways have the least to spare.
if [ "$name" = barnabas-gateway ]; then
  export MALLOC_MMAP_THRESHOLD_="${MALLOC_MMAP_THRESHOLD_:-524288}" MALLOC_TRIM_THRESHOLD_="${MALLOC_TRIM_THRESHOLD_:-16777216}"
fi
set -- "${PROGRAM:-$program}" "$@"
# Node.js 26 keeps the heap of an ended worker thread resident, up to 400 MiB, so a node would stay too close to its limit
# to accept large requests. This flag works only on the command line, and older releases reject it.
release_heaps=--no-memory-pool-share-memory-on-teardown
if [ "$command" = start ]; then
  case "$(node $release_heaps --version 2>/dev/null)" in
    v*) set -- $release_heaps "$@" ;;
  esac
fi
exec node "$@"
