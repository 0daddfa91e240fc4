# shellcheck shell=bash
# Runs and times the steps of .ci/run. The table of their times is printed when the script ends.

records=$(mktemp -d)
running=()
touch "$records/times"
trap print_times EXIT

# Runs a command. A failure is recorded, and the script goes on.
step() {
  local outcome=passed TIMEFORMAT='%0R %0U %0S' clock="$records/$BASHPID.clock" wall user system
  printf '\n==== %s\n' "$*"
  # Outside a subshell, `time` would add the background steps that end meanwhile.
  (
    time "$@" 2>&3 3>&-
  ) 3>&2 2>"$clock" || outcome=FAILED
  read -r wall user system < <(tail -n 1 "$clock")
  printf '%-6s %5d s %5d s  %s\n' "$outcome" "$wall" $((user + system)) "$*${remark:-}" | tee -a "$records/times"
}

# Runs a step on the processor time that the others leave. Its output is held back.
background() {
  local log
  log=$(mktemp "$records/XXXXXX.log")
  (
    renice -n 19 -p "$BASHPID" >/dev/null || true
    remark=' (in the background)' "$@"
  ) >"$log" 2>&1 &
  running+=($!)
}

# Ends the script if a step was killed before it could record its outcome.
wait_for_background() {
  local job
  for job in "${running[@]}"; do wait "$job"; done
  running=()
  cat "$records"/*.log
  rm "$records"/*.log
}

stop_if_failed() {
  if grep -q ^FAILED "$records/times"; then exit 1; fi
}

note_total() {
  printf '%-6s %5d s %7s  %s\n' total "$SECONDS" '' "$1" >>"$records/times"
}

print_times() {
  note_total "the whole run"
  printf '\n%-6s %7s %7s  %s\n' '' elapsed CPU step
  cat "$records/times"
  rm -r "$records"
}
