# What dev-retention, dev-membership and dev-big-partition have in common: a local cluster of their own that goes when the
# script ends, however it ends, and a table of steps that hold or do not. Sourced, not run; the caller has set $name and $port.
# shellcheck shell=bash

skip() { echo "$name: SKIPPED: $1" >&2; exit 77; }
say() { echo "$name: $1" >&2; }
die() { say "$1"; keep=1; exit 1; }
number() { # option, value, least, most
  [[ ${2:-} =~ ^[0-9]{1,6}$ ]] && (($2 >= $3 && $2 <= $4)) ||
    { echo "$name: $1 '${2:-}' is not a number from $3 to $4" >&2; exit 2; }
}

root=$(CDPATH='' cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
keep='' failed='' complaint='' load_pid='' sampler_pid=''

# After the options: makes the working directory, and a build that is not looked at again, since the tree may change meanwhile.
prepare() {
  work=$(mktemp -d "${TMPDIR:-/tmp}/millrace-$name.XXXXXX")
  home=$work/home
  trap clean_up EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP
  unset MILLRACE_BOOTSTRAP
  export MILLRACE_HOME=$home
  "$root/bin/millrace" --version >/dev/null || die "Millrace can not be run from $root"
  [[ -n ${MILLRACE_APP:-} ]] || MILLRACE_APP=$root/tools/target/lib
  export MILLRACE_APP
}

# With which a broker itself holds its directory.
pid_of() { cat "$home/broker-$1/data/lock" 2>/dev/null; }

clean_up() {
  trap - EXIT INT TERM HUP
  local pid lock
  for pid in "$load_pid" "$sampler_pid"; do
    [[ -n $pid ]] && kill -KILL "$pid" 2>/dev/null
  done
  for lock in "$home"/broker-*/data/lock; do
    pid=$(cat "$lock" 2>/dev/null)
    # The number may belong to somebody else by now.
    [[ -n $pid ]] && tr '\0' ' ' <"/proc/$pid/cmdline" 2>/dev/null | grep -q -- "$home/" && kill -KILL "$pid" 2>/dev/null
  done
  wait 2>/dev/null
  if [[ -n $keep ]]; then say "logs and data: $work"; else rm -rf "$work"; fi
}

millrace() { timeout "${command_seconds:-600}" "$root/bin/millrace" "$@"; }
quietly() { # Its complaint is the last line on stderr.
  millrace "$@" >"$work/command.out" 2>"$work/command.err" || { complaint=$(tail -n 1 "$work/command.err"); false; }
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
step() { # what, command...
  local what=$1 begun=$SECONDS
  shift
  complaint=''
  if "$@"; then row "$what" ok "$((SECONDS - begun)) s"; else failed=1; row "$what" FAILS "$complaint"; fi
}
holds() { # what, figure, condition of arithmetic
  if (($3)); then row "$1" ok "$2"; else failed=1; row "$1" FAILS "$2"; fi
}
