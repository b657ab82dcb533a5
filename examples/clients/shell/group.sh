#!/usr/bin/env bash
# A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
# Requires jq and grpcurl, which discovers the message types through server reflection.
#
#   group.sh HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]
set -u
. "$(dirname "$0")/connection.sh"
IFS=, read -ra addresses <<<"$1"
group=$2 topic=$3 instance=${4:-}
declare -A positions=() # the last reported position of each assigned partition
member='' epoch=0 incarnation=0 # the member's identity, used to resume after a stream fails
stopping='' busy=''

# A half-close commits the acknowledged records and leaves the group.
leave() { exec {requests}>&-; }
trap 'stopping=yes; [[ $busy ]] || leave 2>/dev/null' INT TERM
trap : PIPE # a failed stream is detected when reading responses

send() { echo "$1" >&"$requests"; } 2>/dev/null

start() {
  local resume=''
  if [[ $member ]]; then
    incarnation=$((incarnation + 1))
    resume=",\"resume\":{\"memberId\":\"$member\",\"memberEpoch\":$epoch,\"incarnation\":$incarnation,\"owned\":[$(IFS=,; echo "${positions[*]}")]}"
  fi
  send "{\"start\":{\"groupId\":\"$group\",\"topics\":[\"$topic\"],\"instanceId\":\"$instance\",\"clientId\":\"shell\",\"autoOffsetReset\":\"AUTO_OFFSET_RESET_EARLIEST\",\"autoCommitIntervalMs\":1000$resume}}"
}

# Converts responses to lines of words. The JSON omits fields that are 0, and encodes 64-bit integers as strings.
filter='def partitions: [.partitions[]?.partition // 0 | tostring] | join(" ");
  if .joined then .joined | "joined \(.memberId) \(.memberEpoch) \(.incarnation)"
  elif .assigned then .assigned | "assigned \(.memberEpoch) \([.positions[]? | "\(.partition // 0)@\(.offset // 0)"] | join(" "))",
    (.positions[]? | "at \(.partition // 0) \(tojson)")
  elif .revoked then "revoked \(.revoked | partitions)"
  elif .lost then "lost \(.lost | partitions)"
  elif .records then .records | (.partition // 0) as $partition
    | (.records[]? | "record \($partition) \(.offset // 0) \(.value // "" | @base64d)"), "done \($partition) \(.position | tojson)"
  elif .partitionError then "problem \(.partitionError.error.message)" else empty end'

# Runs one stream until it is stopped or fails. On failure, grpcurl exits with 64 plus the gRPC status code.
subscribe() {
  local address=$1 pipes
  pipes=$(mktemp -d) && mkfifo "$pipes/in" "$pipes/out"
  (trap '' INT; exec grpcurl "${connection[@]}" -d @ "$address" barnabas.v1.GroupService/Subscribe) <"$pipes/in" >"$pipes/out" 2>"$pipes/errors" &
  local grpcurl=$!
  exec {responses}< <(jq --unbuffered -r "$filter" <"$pipes/out")
  exec {requests}>"$pipes/in" # last, or jq would hold it open too
  start
  local line='' part kind first='' second='' rest=''
  while IFS= read -r -t 1 part <&"$responses" && kind='' || { (($? > 128)) && kind=silence; }; do
    line+=$part # the read may time out in the middle of a line
    [[ $stopping ]] && continue # later records are redelivered to another member
    busy=yes
    [[ $kind ]] || { read -r kind first second rest <<<"$line"; line=''; }
    handle "$kind" "$first" "$second" "$rest" "$address"
    busy=''
    [[ $stopping ]] && leave
  done
  leave 2>/dev/null
  exec {responses}<&-
  wait "$grpcurl"
  local status=$?
  # grpcurl exits with status 1 if server reflection fails.
  grep -q 'code = Unauthenticated' "$pipes/errors" && status=80
  cat "$pipes/errors" >&2
  rm -r "$pipes"
  return "$status"
}

handle() {
  local kind=$1 first=$2 second=$3 rest=$4 partition
  case $kind in
    joined) member=$first epoch=$second incarnation=$rest; echo "joined $member $5" ;;
    assigned)
      epoch=$first
      echo "assigned${second:+ $second}${rest:+ $rest}" ;;
    revoked | lost) # the next owner resumes from the committed offsets
      for partition in $first $second $rest; do unset "positions[$partition]"; done
      echo "$kind${first:+ $first}${second:+ $second}${rest:+ $rest}" ;;
    record) echo "$first $second $rest" ;;
    at) positions[$first]=$second ;;
    done) positions[$first]=$second; send "{\"ack\":{\"positions\":[$second]}}" ;;
    problem) echo "$first $second $rest" >&2 ;;
    silence) send '{"alive":{}}' ;; # grpcurl detects a failed stream only when it writes
  esac
}

for ((next = 0; ; next++)); do
  address=${addresses[next % ${#addresses[@]}]}
  subscribe "$address"
  status=$?
  [[ $stopping ]] && exit 0
  case $((status - 64)) in 3 | 7 | 9 | 12 | 16) echo "refused" >&2; exit 1 ;; esac
  sleep 0.1
done
