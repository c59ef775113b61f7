# Shared by dev-retention, dev-membership and dev-big-partition: a temporary local cluster and a
# table of checks. Set $name and $port, then source this file.
# shellcheck shell=bash

skip() { echo "$name: SKIPPED: $1" >&2; exit 77; }
say() { echo "$name: $1" >&2; }
die() { say "$1"; keep=1; exit 1; }
number() { # option, value, min, max
  [[ ${2:-} =~ ^[0-9]{1,6}$ ]] && (($2 >= $3 && $2 <= $4)) ||
    { echo "$name: $1 '${2:-}' is not a number from $3 to $4" >&2; exit 2; }
}

root=$(CDPATH='' cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
keep='' failed='' error='' load_pid='' sampler_pid=''

# Creates the working directory and pins the build, because the sources may change during the run.
prepare() {
  work=$(mktemp -d "${TMPDIR:-/tmp}/millrace-$name.XXXXXX")
  home=$work/home
  trap clean_up EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP
  unset MILLRACE_BOOTSTRAP
  export MILLRACE_HOME=$home
  "$root/bin/millrace" --version >/dev/null || die "Millrace cannot be run from $root"
  [[ -n ${MILLRACE_APP:-} ]] || MILLRACE_APP=$root/tools/target/lib
  export MILLRACE_APP
}

# Reads a broker's PID from the lock file of its data directory.
pid_of() { cat "$home/broker-$1/data/lock" 2>/dev/null; }

clean_up() {
  trap - EXIT INT TERM HUP
  local pid lock
  for pid in "$load_pid" "$sampler_pid"; do
    [[ -n $pid ]] && kill -KILL "$pid" 2>/dev/null
  done
  for lock in "$home"/broker-*/data/lock; do
    pid=$(cat "$lock" 2>/dev/null)
    # The PID may have been reused.
    [[ -n $pid ]] && tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null | grep -q -- "$home/" && kill -KILL "$pid" 2>/dev/null
  done
  wait 2>/dev/null
  if [[ -n $keep ]]; then say "logs and data: $work"; else rm -rf "$work"; fi
}

millrace() { timeout "${command_seconds:-600}" "$root/bin/millrace" "$@"; }
quietly() { # On failure, sets $error to the last line of stderr.
  millrace "$@" >"$work/command.out" 2>"$work/command.err" || { error=$(tail -n 1 "$work/command.err"); false; }
}
now_millis() { echo $(($(date +%s%N) / 1000000)); }
await() { # seconds, command...
  local end=$((SECONDS + $1))
  shift
  until "$@"; do
    ((SECONDS < end)) || return 1
    sleep 0.2
  done
}
all_led() { # Every partition of a topic has a leader.
  millrace topic describe "$1" --output json >"$work/describe.json" 2>"$work/describe.err" &&
    ! grep -q '"leader": *\(0\|null\)' "$work/describe.json"
}
field() { sed -n "s/.*\"$1\": \"\{0,1\}\([^\",]*\).*/\1/p" "$2" | head -n 1; } # name, file with JSON

row() { printf '%-58s %-5s %s\n' "$1" "$2" "$3"; }
step() { # label, command...
  local label=$1 started=$SECONDS
  shift
  error=''
  if "$@"; then row "$label" ok "$((SECONDS - started)) s"; else failed=1; row "$label" FAIL "$error"; fi
}
check() { # label, measurement, arithmetic condition
  if (($3)); then row "$1" ok "$2"; else failed=1; row "$1" FAIL "$2"; fi
}
