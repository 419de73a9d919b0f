#!/usr/bin/env bash
# For scripts/test to source: steps with their times, work beside them, and the closing table and line.
# What they note is kept in files, because steps also run in other processes.
notes=$(mktemp -d)
touch "$notes"/{times,failed,left-out}
beside_group="" is_complete=false

minutes() { printf '%d:%02d' "$(($1 / 60))" "$(($1 % 60))"; }

# `not_run TEXT`: names in the last line something that was left out.
not_run() { printf '; NOT RUN: %s' "$1" >>"$notes/left-out"; }

has_failed() { [ -s "$notes/failed" ]; }

# `step NAME COMMAND...`: a failure is noted, and the run goes on. In a function that is such a command, `set -e` does not hold: join its parts with &&.
step() {
  local name=$1 begun=$SECONDS clock result=passed took user system
  shift
  printf '\n== %s (at %s)\n' "$name" "$(minutes "$begun")"
  clock=$(mktemp -p "$notes")
  # In a shell of its own, or the work beside it would count in its processor time.
  (TIMEFORMAT='%0U %0S'; time "$@" 2>&3 3>&-) 3>&2 2>"$clock" || result=FAILED
  took=$((SECONDS - begun))
  read -r user system < <(tail -n 1 "$clock" | grep -E '^[0-9]+ [0-9]+$' || echo 0 0)
  [ "$result" = passed ] || printf '; %s' "$name" >>"$notes/failed"
  printf '%d\t%7s %7s %9s  %-6s  %s\n' "$begun" "$(minutes "$begun")" "$(minutes "$took")" "$(minutes "$((user + system))")" "$result" "$name" >>"$notes/times"
  printf -- '-- %s: %s in %s\n' "$name" "$result" "$(minutes "$took")"
}

# A step that those after it need.
needed() {
  step "$@"
  if has_failed; then exit 1; fi
}

# `beside COMMAND...`: runs until `join_beside`. It is a process group, to be ended as one.
beside() {
  set -m
  "$@" </dev/null &
  beside_group=$!
  set +m
}

join_beside() {
  wait "$beside_group" || printf '; %s' "the steps beside the others ended with $?" >>"$notes/failed"
  beside_group=""
}

# The last command of a run. Without it, the run has not passed.
complete_run() {
  is_complete=true
  ! has_failed
}

# What must be stopped however the run ends: define it again.
at_end() { :; }

verdict() {
  at_end
  [ -z "$beside_group" ] || kill -- "-$beside_group" 2>/dev/null || true
  if [ -s "$notes/times" ]; then
    printf '\n%7s %7s %9s\n' began took processor
    sort -n -s "$notes/times" | cut -f 2
  fi
  if has_failed; then
    printf '\nFAILED: %s%s\n' "$(cut -c 3- "$notes/failed")" "$(cat "$notes/left-out")"
  elif $is_complete; then
    printf '\nPassed in %d min %d s%s\n' "$((SECONDS / 60))" "$((SECONDS % 60))" "$(cat "$notes/left-out")"
  else
    printf '\nFAILED: the run did not reach its end\n'
  fi
  rm -rf "$notes"
}
trap verdict EXIT
