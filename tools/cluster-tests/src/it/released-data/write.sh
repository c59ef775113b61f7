#!/usr/bin/env bash
# Writes a fixture for ReleasedDataIT with the build of this checkout. Needs jq and faketime.
#
#   write.sh DIRECTORY
#
# The brokers run in a distant year. To the test's brokers, no time has then passed since the crash,
# so the leases, the delays and the transaction are still pending whenever the test runs.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")")
fixture=$(readlink -f "$1")
millrace=${MILLRACE:-$here/../../../../../bin/millrace}
lib=${MILLRACE_APP:-$here/../../../../release/target/lib}
work=$(mktemp -d)
export MILLRACE_HOME=$work/home MILLRACE_CDS=off
LD_PRELOAD=$(faketime now printenv LD_PRELOAD)
export LD_PRELOAD FAKETIME=${FAKETIME:-+100y} FAKETIME_DONT_FAKE_MONOTONIC=1
export FAKETIME_FORCE_MONOTONIC_FIX=0

m() { "$millrace" "$@"; }
trap 'm cluster down; jobs -pr | xargs -r kill; rm -rf "$work"' EXIT

# Writes state of every kind. The names of the topics, groups and queues end with $1.
fill() {
  m topic create "orders$1" --partitions 2
  m topic alter "orders$1" --retention-time 30000d --max-partition-bytes 1g
  seq 6 | sed 's/.*/key&=order &/' | m produce "orders$1" --key-separator = --header origin=shop
  m consume "orders$1" --group "billing$1" --until-end
  m topic alter "orders$1" --partitions 3
  seq 6 | sed 's/.*/key&=refund &/' | m produce "orders$1" --key-separator = --compression zstd
  m topic delete-records "orders$1/0" --before 1

  m topic create "prices$1" --partitions 1 --cleanup-policy compact --max-compaction-lag 1s \
    --tombstone-retention 30000d
  printf 'tea=3\nrice=2\ntea=4\nrice=NULL\n' | m produce "prices$1" --key-separator = --null NULL
  until [ "$(m consume "prices$1" | wc -l)" -le 2 ]; do sleep 1; done

  m topic create "moved$1" --partitions 1 --replicas 1 --segment-bytes 1m
  echo moved | m produce "moved$1"
  m partition reassign "moved$1/0" --to 3 --apply
  m partition reassign "moved$1/0" --to 2 --apply

  m topic create "emails$1" --partitions 1
  m queue create "mailer$1" --topic "emails$1" --lease 12h --max-attempts 3 --dedup-window 1d
  echo acked | m produce "emails$1" --message-id first
  m consume "emails$1" --queue "mailer$1" --count 1
  printf 'rejected\nleased\n' | m produce "emails$1"
  m topic create "payments$1" --partitions 1
  mkfifo "$work/ready$1"
  java -cp "$lib/*" "$here/UnfinishedWork.java" "$MILLRACE_HOME/security/admin.properties" "$1" \
    >"$work/ready$1" &
  grep -qxm1 ready "$work/ready$1"
  kill -9 $!
  echo delayed | m produce "emails$1" --header queue-delay=2500000000
  echo urgent | m produce "emails$1" --header queue-priority=high

  echo fixture-password | m user create "ann$1"
  m acl grant "ann$1" read --topic "orders$1"
}

# Prints a command, and what it prints apart from prose and from what differs between runs.
show() {
  echo "\$ $*"
  m "$@" --output json </dev/null | jq -c 'del(.. | objects | .leader, .term, .epoch, .claimEpoch,
    .until, .lagMillis, .idleMillis, .ageMillis, .oldestAgeMillis, .retentionLeftMillis,
    .producerId, .durability, .records)'
}

# Prints a command that changes something. Its standard input is $1.
change() {
  echo "\$ ${*:2} < $1"
  echo "$1" | m "${@:2}" >&2
}

show_all() {
  show topic list
  topics=$(m topic list --output json | jq -r '.[] | "\(.topic) \(.partitions)"')
  while read -r topic count; do
    show topic describe "$topic"
    for ((p = 0; p < count; p++)); do show consume "$topic/$p"; done
  done <<<"$topics"
  for suffix in "" 2; do
    show group describe "billing$suffix"
    show group describe "audit$suffix"
    show queue describe "mailer$suffix"
    show queue peek "mailer$suffix"
    show dlq show "emails$suffix.mailer$suffix.dlq"
  done
  show transaction list
  show user list
  show acl list
}

# The first half is in the checkpoints of a clean stop, and the second only in the logs.
m cluster up --secure --base-port "${PORT:-31001}" --set disk.low.bytes=4MiB >&2
fill "" >&2
m acl grant ann admin --cluster >&2
m cluster down >&2
m cluster up >&2
fill 2 >&2
m backup "$work/data/backup" >&2
echo "after the backup" | m produce moved >&2
head -qn1 "$MILLRACE_HOME"/broker-?/pid | xargs kill -9
sleep 1

mkdir -p "$fixture"
for id in 1 2 3; do cp -a "$MILLRACE_HOME/broker-$id/data" "$work/data/broker-$id"; done
tar czf "$fixture/data.tar.gz" --owner 0 --group 0 --mtime 2026-01-01 \
  --exclude reserve --exclude '*.so' -C "$work/data" .

m cluster up >&2
sleep 10 # The queues read their logs.
{
  show_all
  for suffix in "" 2; do
    change "" transaction abort "open$suffix"
    change repeated produce "emails$suffix" --message-id first
    sleep 3
    show consume "payments$suffix"
    show queue describe "mailer$suffix"
    show topic route "orders$suffix" --key key1
  done
} >"$fixture/content.txt"
m cluster down >&2

export MILLRACE_HOME=$work/restored
m cluster up --secure --brokers 1 --base-port "${PORT:-31001}" >&2
m restore "$work/data/backup" --replicas 1 >&2
sleep 10
show_all | sed 's/"id":"[^"]*",//' >"$fixture/restored.txt" # A restored topic gets a new id.
