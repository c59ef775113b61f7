#!/usr/bin/env bash
# Runs third-party Kafka clients against a broker and checks their results. Run install.sh first.
#
#   run.sh HOST:PORT [SCENARIO...]   against a disposable Millrace or Kafka cluster
#   run.sh kafka [SCENARIO...]       against a temporary single node of Apache Kafka, for comparison
#   run.sh serve                     starts such a node, prints its address and waits for end of input
#
# Without names, all scenarios run. The output of each is in target/logs.
set -euo pipefail
cd "$(dirname "$0")"
source scenarios.sh

JAVA=(java -Xmx1g -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn)

limited() { timeout --foreground 300 "$@"; }

# jvm STACK ARGS...: runs Java with the jars of a profile in stacks.xml.
jvm() { limited "${JAVA[@]}" -cp "target/classes:target/lib/$1/*" "${@:2}"; }

tool() { jvm kafka "org.apache.kafka.tools.$1" --bootstrap-server "$BOOTSTRAP" "${@:2}"; }

free_port() {
  python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'
}

eventually() {
  local deadline=$((SECONDS + 240))
  until "$@"; do
    ((SECONDS < deadline)) || { echo "Timed out waiting for: $*" >&2; return 1; }
    sleep 1
  done
}

# control_broker kill|start ID: asks the caller of this script to do that, and waits for a line in
# reply. KafkaCompatIT sets CONTROL_BROKERS. Without it, the brokers keep running.
control_broker() {
  [[ -v CONTROL_BROKERS ]] || return 0
  echo "$1 broker $2" >&3
  read -r <&4
}

# Gives the current shell a directory $WORK. On exit, deletes it and stops the background jobs.
use_work_directory() {
  WORK=$(mktemp -d)
  trap 'jobs -pr | xargs -r kill; wait; rm -rf "$WORK"' EXIT
}

# Starts a node of Apache Kafka as a background job, and sets BOOTSTRAP. Retention does not run.
start_kafka() {
  BOOTSTRAP=127.0.0.1:$(free_port)
  local controller=127.0.0.1:$(free_port) config=$WORK/server.properties
  cat >"$config" <<END
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://$BOOTSTRAP,CONTROLLER://$controller
log.dirs=$WORK/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=100
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
log.initial.task.delay.ms=3600000
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
END
  jvm kafka kafka.tools.StorageTool format --cluster-id compat --config "$config"
  "${JAVA[@]}" -cp 'target/lib/kafka/*' kafka.Kafka "$config" &
  eventually kcat -L -b "$BOOTSTRAP"
}

(($#)) || { sed -n '2,8s/^# \?//p' run.sh >&2; exit 2; }
[[ -d target/node_modules ]] || { echo "Run $PWD/install.sh first" >&2; exit 2; }
export BOOTSTRAP=$1
logs=$PWD/target/logs/${1%%[:,]*}
shift
mkdir -p "$logs"
use_work_directory
if [[ $BOOTSTRAP == serve ]]; then
  start_kafka &>"$logs/server.log" </dev/null
  echo "$BOOTSTRAP"
  exec 1>&-
  read -r || exit 0
fi
[[ $BOOTSTRAP != kafka ]] || start_kafka &>"$logs/server.log"

failures=0
set +e # Testing the subshell's status with `if` would disable `set -e` inside it.
for scenario in ${*:-$(compgen -A function scenario_ | cut -d_ -f2-)}; do
  printf '%-20s ' "$scenario"
  started=$SECONDS
  (
    set -ex
    use_work_directory
    export WORK NAME=${scenario//_/-}-$RANDOM$RANDOM
    "scenario_$scenario"
  ) 3>&1 4<&0 &>"$logs/$scenario.log" </dev/null
  if (($? == 0)); then
    echo "passed in $((SECONDS - started)) s"
  else
    echo "FAILED, see $logs/$scenario.log"
    failures=$((failures + 1))
  fi
done
exit $((failures > 0))
