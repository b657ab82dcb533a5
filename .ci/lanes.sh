# Schedules the steps of .ci/run. A step's lane decides what may share the processors with it.
#
#   jest        Jest tiers, which use all cores. They run first, one at a time.
#   timed       Suites with short sessions or wall-clock verdicts. One at a time, and before all other lanes in priority.
#   untimed     Suites that start real processes but check only results. One at a time, beside the timed lane.
#   background  Computation without deadlines. One step per core from the start, using only idle processor time.
#   extended    Long suites that only --all or their name selects. One at a time, at the end.

declare -a STEPS=() SELECTED=()
declare -A LANE=() COMMAND=() COVERS=()
declare -A NICENESS=([jest]=0 [timed]=0 [untimed]=10 [background]=19 [extended]=0)
# These limits only end a step that hangs.
declare -A LIMIT_MINUTES=([jest]=30 [timed]=20 [untimed]=30 [background]=85 [extended]=120)

die() {
  echo ".ci/run: $1" >&2
  exit 2
}

# step LANE NAME COMMAND...
step() {
  [[ -v NICENESS[$1] ]] || die "step $2 has the unknown lane \"$1\". Use one of: ${!NICENESS[*]}."
  [[ -v LANE[$2] ]] && die "two steps are named $2. Rename one."
  STEPS+=("$2")
  LANE[$2]=$1
  COMMAND[$2]=$(printf '%q ' "${@:3}")
}

# covers NAME PATH...
covers() { COVERS[$1]=${*:2}; }

# Succeeds only if git can show that nothing the step covers differs from the commit.
is_unchanged() {
  local name=$1 since=$2 paths
  [[ -n $since && -v COVERS[$name] ]] || return 1
  read -ra paths <<<"${COVERS[$name]} ${SHARED[*]}"
  git diff --quiet "$since" -- "${paths[@]}" && [[ -z $(git ls-files --others --exclude-standard -- "${paths[@]}") ]]
}

select_steps() {
  local since=$1 name pattern found
  local -A wanted=()
  for pattern in "${@:2}"; do
    found=
    for name in "${STEPS[@]}"; do
      # shellcheck disable=SC2053 # The right side is a pattern.
      [[ $name == $pattern || ${LANE[$name]} == "$pattern" ]] && wanted[$name]=1 found=1
    done
    [[ -n $found || -v NICENESS[$pattern] ]] || die "no step or lane matches \"$pattern\". Run .ci/run --list --all."
  done
  for name in "${STEPS[@]}"; do
    [[ -v wanted[$name] ]] || continue
    if is_unchanged "$name" "$since"; then echo "=== $name: skipped, unchanged since $since"; else SELECTED+=("$name"); fi
  done
}

# Writes the step's log and result to $RESULTS, and prints the log in one piece.
run_step() {
  local name=$1 lane=${LANE[$1]} status wall user system outcome=ok TIMEFORMAT='%0R %0U %0S'
  echo "=== $name: started at $SECONDS s"
  {
    time {
      # timeout starts a process group, which it ends as a whole.
      timeout -k 30 "${LIMIT_MINUTES[$lane]}m" nice -n "${NICENESS[$lane]}" \
        bash -c "${COMMAND[$name]}" </dev/null >"$RESULTS/$name.log" 2>&1 &
      echo $! >"$RESULTS/$name.pid"
      wait $!
    }
  } 2>"$RESULTS/$name.time"
  status=$?
  rm "$RESULTS/$name.pid"
  read -r wall user system < <(tail -n 1 "$RESULTS/$name.time")
  ((status == 0)) || outcome=FAILED
  ((status == 124)) && echo "Stopped after ${LIMIT_MINUTES[$lane]} minutes." >>"$RESULTS/$name.log"
  printf '%-7s%-20s%-12s%5d s%5d s CPU\n' $outcome "$name" "$lane" "$wall" $((user + system)) >"$RESULTS/$name.result"
  (
    flock 9
    echo "=== $name: ${COMMAND[$name]}"
    cat "$RESULTS/$name.log"
    echo "=== $name: $outcome after $wall s, with status $status"
  ) 9>"$RESULTS/output.lock"
  return $status
}

# Runs the lane's selected steps in order. Several workers may serve one lane: the first to claim a step runs it.
run_lane() {
  local name
  for name in "${SELECTED[@]}"; do
    [[ -e $RESULTS/interrupted ]] && return
    [[ ${LANE[$name]} = "$1" ]] && mkdir "$RESULTS/$name.claim" 2>/dev/null && run_step "$name"
  done
}

interrupt() {
  local file
  touch "$RESULTS/interrupted"
  for file in "$RESULTS"/*.pid; do [[ -e $file ]] && kill "$(<"$file")"; done
  wait
  echo "Interrupted. Logs are in $RESULTS."
  exit 130
}

summarize() {
  local name failed=()
  echo "=== summary after $SECONDS s"
  for name in "$@"; do
    cat "$RESULTS/$name.result" 2>/dev/null || echo "FAILED $name has no result"
    grep -qs '^ok' "$RESULTS/$name.result" || failed+=("$name")
  done
  echo "steps: $(($# - ${#failed[@]})) passed, ${#failed[@]} failed"
  if ((${#failed[@]} > 0)); then
    echo "Logs are in $RESULTS. To repeat the failed steps: .ci/run ${failed[*]}"
    return 1
  fi
  rm -r "$RESULTS"
}

main() {
  local since='' list='' names=() lanes=(jest timed untimed background) name
  while (($# > 0)); do
    case $1 in
      --all) lanes+=(extended) ;;
      --list) list=1 ;;
      --since)
        since=${2:-}
        git cat-file -e "$since^{commit}" 2>/dev/null || die "--since needs a commit of this clone, not \"$since\"."
        shift
        ;;
      --help) sed -n '2,/^[^#]/s/^# \?//p' .ci/run && exit ;;
      # The setup always runs, so naming it selects nothing more.
      setup) lanes=() ;;
      *) names+=("$1") ;;
    esac
    shift
  done
  ((${#names[@]} > 0)) || names=("${lanes[@]}")
  select_steps "$since" "${names[@]}"
  if [[ -n $list ]]; then
    for name in "${SELECTED[@]}"; do printf '%-12s%-20s%s\n' "${LANE[$name]}" "$name" "${COMMAND[$name]}"; done
    return
  fi

  RESULTS=$(mktemp -d -t barnabas-ci.XXXXXX)
  # Steps run in their own shell, and may be functions of .ci/run.
  # shellcheck disable=SC2046
  export -f $(compgen -A function)
  trap interrupt INT TERM
  step jest setup setup
  run_step setup &
  wait $! || { summarize setup; return; }

  for _ in $(seq "$(nproc)"); do run_lane background & done
  run_lane jest &
  wait $!
  run_lane untimed &
  run_lane timed &
  wait
  run_lane extended &
  wait
  summarize setup "${SELECTED[@]}"
}
