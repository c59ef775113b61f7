# The scenarios of run.sh. A scenario fails if any of its commands fails. It and its programs get
# the variables BOOTSTRAP, WORK (a temporary directory) and NAME (an unused topic and group name).

export PROTOCOL=classic # The group.protocol of the Java clients.

create_topic() { tool TopicCommand --create --topic "$1" --partitions 3; }
groups() { tool consumer.group.ConsumerGroupCommand "$@"; }
records() { seq "$1" "$2" | awk '{ print "key" $1 % 17 ":value" $1 }'; }
with_key_in_value() { sed -uE 's/^([^:]*).*/\1:&/'; }

# Checks that the input has a line that matches a pattern, and logs the input.
contains() { awk -v pattern="$1" '{ print } $0 ~ pattern { found = 1 } END { exit !found }'; }

# Checks that the input has exactly the lines that a command prints, in order for each key.
is_output_of() { sort -s -t: -k1,1 | diff - <("$@" | sort -s -t: -k1,1); }
is_records() { is_output_of records "$1" "$2"; }

# round_trip CLIENT...: `CLIENT produce` sends the key:value lines of its input, and
# `CLIENT consume COUNT` prints records as a group member. A second member must resume from the
# offsets of the first. Clients use their default settings, but start at the earliest offset.
round_trip() {
  create_topic "$NAME"
  records 1 1000 | "$@" produce
  "$@" consume 1000 | is_records 1 1000
  records 1001 1500 | "$@" produce
  "$@" consume 500 | is_records 1001 1500
}

kcat_client() {
  case $1 in
    produce) limited kcat -b "$BOOTSTRAP" -P -K: -t "$NAME" ;;
    consume)
      limited kcat -b "$BOOTSTRAP" -K: -c "$2" -X auto.offset.reset=earliest -G "$NAME" "$NAME" ;;
  esac
}

console_client() {
  case $1 in
    produce)
      tool ConsoleProducer --topic "$NAME" \
        --reader-property parse.key=true --reader-property key.separator=: ;;
    consume)
      tool consumer.ConsoleConsumer --topic "$NAME" --group "$NAME" --from-beginning \
        --max-messages "$2" --command-property "group.protocol=$PROTOCOL" \
        --formatter-property print.key=true --formatter-property key.separator=: | grep '^key' ;;
  esac
}

scenario_java_3() { round_trip jvm clients-3 JavaClient; }
scenario_java_4() { round_trip jvm kafka JavaClient; }
scenario_spring() { round_trip jvm spring SpringClient; }
scenario_kcat() { round_trip kcat_client; }
scenario_kafkajs() { NODE_PATH=target/node_modules round_trip limited node programs/client.js; }
scenario_python() { round_trip limited /usr/bin/python3 programs/client.py; }
scenario_console_tools() { round_trip console_client; }
scenario_java_4_consumer_protocol() { PROTOCOL=consumer scenario_java_4; }
scenario_spring_consumer_protocol() { PROTOCOL=consumer scenario_spring; }
scenario_console_tools_consumer_protocol() { PROTOCOL=consumer scenario_console_tools; }
scenario_streams() { jvm kafka WindowCount; }

scenario_topic_tool() {
  tool TopicCommand --create --topic "$NAME" --partitions 2 --config retention.ms=3600000
  tool TopicCommand --alter --topic "$NAME" --partitions 4
  (! tool TopicCommand --alter --topic "$NAME" --partitions 3) 2>&1 | contains InvalidPartitions
  tool TopicCommand --describe --topic "$NAME" | contains 'PartitionCount: 4.*retention.ms=3600000'
  tool TopicCommand --list | contains "$NAME"
  tool TopicCommand --delete --topic "$NAME"
  tool TopicCommand --list | (! contains "$NAME")
}

has_no_lag() { groups --describe --group "$NAME" | contains ' 0 +100 +100 +0 +rdkafka-'; }

scenario_group_tool() {
  create_topic "$NAME"
  records 1 100 | limited kcat -b "$BOOTSTRAP" -P -K: -t "$NAME" -p 0
  kcat -b "$BOOTSTRAP" -X auto.offset.reset=earliest -G "$NAME" "$NAME" >/dev/null &
  local member=$!
  eventually has_no_lag
  groups --list --state stable | contains "$NAME"
  groups --describe --group "$NAME" --members --verbose | contains "$NAME:0,1,2"
  (groups --delete --group "$NAME" || true) 2>&1 | contains GroupNotEmpty
  kill "$member"
  wait "$member"

  groups --reset-offsets --group "$NAME" --topic "$NAME:0" --to-offset 60 --execute
  kcat_client consume 40 | is_records 61 100
  groups --delete-offsets --group "$NAME" --topic "$NAME:0" | contains Successful
  kcat_client consume 100 | is_records 1 100
  groups --delete --group "$NAME" | contains successful
  groups --list | (! contains "$NAME")
}

share_groups() { tool consumer.group.ShareGroupCommand --group "$NAME" "$@"; }
has_share_offsets() { share_groups --describe | contains "$1"; }
is_jobs() { sort | diff - <(records "$1" "$2" | sort); }

console_worker() {
  tool consumer.ConsoleShareConsumer --topic "$NAME" --group "$NAME" --max-messages "$1" \
    --formatter-property print.key=true --formatter-property key.separator=: | grep '^key'
}

# share_round_trip WORKER...: `WORKER COUNT` prints records as a share consumer with its default
# settings. The group starts at the end of the log, and a second worker gets only later records.
share_round_trip() {
  tool TopicCommand --create --topic "$NAME" --partitions 1
  records 1 10 | kcat_client produce
  "$@" 1000 >"$WORK/jobs" &
  local worker=$!
  eventually has_share_offsets ' 0 +10 '
  records 11 1010 | kcat_client produce
  wait "$worker"
  is_jobs 11 1010 <"$WORK/jobs"
  records 1011 1500 | kcat_client produce
  "$@" 490 | is_jobs 1011 1500
}

scenario_share_spring() { share_round_trip jvm spring SpringWorker; }

scenario_share_tools() {
  share_round_trip console_worker
  eventually has_share_offsets ' 0 +1500 +0'
  tool consumer.group.ShareGroupCommand --list | contains "$NAME"
  share_groups --describe --state | contains Empty
  share_groups --reset-offsets --topic "$NAME" --to-earliest --execute
  console_worker 1500 | is_jobs 1 1500
  share_groups --delete | contains successful
  tool consumer.group.ShareGroupCommand --list | (! contains "$NAME")
}

scenario_perf_tools() {
  create_topic "$NAME"
  tool ProducerPerformance --topic "$NAME" --num-records 100000 --record-size 100 --throughput -1 |
    contains '^100000 records sent'
  tool ConsumerPerformance --topic "$NAME" --num-records 100000 --timeout 120000 |
    contains ', 100000, '
}

scenario_flink() {
  create_topic "$NAME"
  create_topic "$NAME-out"
  records 1 1000 | tr a-z A-Z | with_key_in_value | kcat_client produce
  jvm flink FlinkJob at-least-once 1000
  limited kcat -b "$BOOTSTRAP" -C -e -t "$NAME-out" | is_records 1 1000
}

# Prints 20 records a second until the file "enough" exists, and leaves their number in "sent".
feed() {
  set +x
  local sent=0
  until [[ -e $WORK/enough ]]; do
    records $((sent + 1)) $((sent + 10))
    sent=$((sent + 10))
    sleep 0.5
  done
  echo "$sent" >"$WORK/sent"
}

# librdkafka reads only committed records by default.
results() { limited kcat -b "$BOOTSTRAP" -C -E -e -q -t "$NAME-out" "$@"; }
has_results() { (($(results | wc -l) >= $1)); }
await_progress() { eventually has_results $(($(results | wc -l) + 20)); }
has_exited() { ! kill -0 "$1"; }

# On a slow machine the backlog is larger and also shrinks more slowly, so only a standstill fails.
await_results() {
  local count
  count=$(results | wc -l) # In the loop's condition, a failed read would end the wait silently.
  while ((count < $1)); do
    eventually has_results $((count + 1))
    count=$(results | wc -l)
  done
}

# exactly_once EXPECTED STACK PROGRAM...: the program turns each record of a steady input into one
# result. In each of three rounds a broker is killed under it, and then it crashes (see Crash.java).
# A fourth instance finishes the work. The committed results must be those of `EXPECTED 1 COUNT`.
# The program gets the number of its round as a last argument.
exactly_once() {
  local program=("${JAVA[@]}" -cp "target/classes:target/lib/$2/*" "${@:3}")
  local feeder round instance status
  create_topic "$NAME"
  create_topic "$NAME-out"
  feed | with_key_in_value |
    kcat -b "$BOOTSTRAP" -P -E -K: -t "$NAME" -X enable.idempotence=true &
  feeder=$!
  for round in 1 2 3; do
    "${program[@]}" "$round" &
    instance=$! status=0
    await_progress
    control_broker kill "$round"
    await_progress
    touch "$WORK/crash"
    eventually has_exited "$instance"
    wait "$instance" || status=$?
    ((status == 99))
    rm "$WORK/crash"
    control_broker start "$round"
  done
  touch "$WORK/enough"
  wait "$feeder"
  "${program[@]}" 4 &
  await_results "$(<"$WORK/sent")"
  results | is_output_of "$1" 1 "$(<"$WORK/sent")"
}

# Checks that the crashes have left aborted results, which a committed reader had to skip.
has_aborted_results() { (($(results -X isolation.level=read_uncommitted | wc -l) > $(<"$WORK/sent"))); }

running_counts() { records "$1" "$2" | awk -F: '{ print $1 ":" ++count[$1] }'; }

scenario_streams_exactly_once() { exactly_once running_counts kafka RunningCount; has_aborted_results; }
scenario_spring_exactly_once() { exactly_once records spring SpringCopier; has_aborted_results; }
scenario_flink_incrementing() { exactly_once records flink FlinkJob INCREMENTING; }
scenario_flink_pooling() { exactly_once records flink FlinkJob POOLING; }

# Each crash stalls the group for one session timeout, which is 45 s by default.
scenario_spring_exactly_once_consumer_protocol() {
  configs --alter --group "$NAME" --add-config consumer.session.timeout.ms=10000
  PROTOCOL=consumer scenario_spring_exactly_once
}

transactions() { tool TransactionsCommand "$@"; }
has_transaction() { transactions list | contains "^$NAME[ \t].*$1"; }

# kcat uses version 1 of the transaction protocol, and commits at the end of its input.
scenario_transaction_tool() {
  create_topic "$NAME"
  { records 1 1000; eventually test -e "$WORK/commit"; } |
    kcat -b "$BOOTSTRAP" -P -K: -t "$NAME" -p 0 -X "transactional.id=$NAME" &
  local producer=$!
  eventually has_transaction Ongoing
  transactions describe --transactional-id "$NAME" | contains "Ongoing.*$NAME-0"
  # The last column is the first offset of the open transaction.
  transactions describe-producers --topic "$NAME" --partition 0 | contains '^[0-9].*[ \t]0[ \t]*$'
  transactions find-hanging --topic "$NAME" --max-transaction-timeout 0 >"$WORK/hanging"
  (! contains "$NAME" <"$WORK/hanging")
  limited kcat -b "$BOOTSTRAP" -C -e -q -t "$NAME" | diff - /dev/null
  touch "$WORK/commit"
  wait "$producer"
  eventually has_transaction CompleteCommit
  kcat_client consume 1000 | is_records 1 1000
}

start_postgres() {
  local bin user=()
  bin=$(dirname "$(compgen -G '/usr/lib/postgresql/*/bin/initdb' | tail -1)")
  export PGHOST=127.0.0.1 PGPORT=$(free_port) PGUSER=postgres
  if ((EUID == 0)); then # PostgreSQL does not run as root.
    chown postgres "$WORK"
    user=(setpriv --reuid postgres --regid postgres --init-groups)
  fi
  "${user[@]}" "$bin/initdb" --no-sync --auth trust -U postgres "$WORK/db"
  "${user[@]}" "$bin/postgres" -D "$WORK/db" -h "$PGHOST" -k "$WORK" -c wal_level=logical &
  eventually pg_isready
}

# Distributed mode uses the group protocol and keeps all state in compacted topics.
start_connect() {
  rest=http://127.0.0.1:$(free_port)
  mkdir -p "$WORK/plugins"
  cp -r target/lib/debezium "$WORK/plugins"
  cat >"$WORK/connect.properties" <<END
bootstrap.servers=$BOOTSTRAP
group.id=$NAME
listeners=$rest
plugin.path=$WORK/plugins
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
END
  for store in config offset status; do
    echo "$store.storage.topic=$NAME-$store"
    echo "$store.storage.replication.factor=-1"
  done >>"$WORK/connect.properties"
  "${JAVA[@]}" -cp 'target/lib/kafka/*' org.apache.kafka.connect.cli.ConnectDistributed \
    "$WORK/connect.properties" &
  worker=$!
  eventually curl -fs --noproxy '*' "$rest/health"
}

# Checks the operations that Debezium has published, ordered by row id.
has_changes() {
  [[ $(limited kcat -b "$BOOTSTRAP" -C -e -q -K '\t' -t "$NAME.public.orders" |
    python3 programs/changes.py) == "$1" ]]
}

scenario_debezium() {
  start_postgres
  psql -c "create table orders (id int primary key, item text)" \
    -c "insert into orders values (1, 'tea')"
  start_connect
  curl --fail-with-body -sS --noproxy '*' -X PUT "$rest/connectors/orders/config" \
    -H 'Content-Type: application/json' -d @- <<END
{"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
 "database.hostname": "$PGHOST", "database.port": "$PGPORT", "database.user": "postgres",
 "database.dbname": "postgres", "topic.prefix": "$NAME"}
END
  eventually has_changes '1:r:tea'
  psql -c "update orders set item = 'jam'" -c "insert into orders values (2, 'rye')"
  eventually has_changes '1:r:tea 1:u:jam 2:c:rye'

  # A new worker must find the connector and its position, and not take a second snapshot.
  kill "$worker"
  wait "$worker" || true
  psql -c "delete from orders where id = 2"
  start_connect
  eventually has_changes '1:r:tea 1:u:jam 2:c:rye 2:d 2:tombstone'
}

# from_guide LANGUAGE: prints the code blocks in that language of the guide's section on migration.
from_guide() {
  sed -n '/^## Migrating from and to Kafka/,/^## /p' ../../../docs/guides/kafka.md |
    sed -n "/^\`\`\`$1\$/,/^\`\`\`/{/^\`\`\`/!p}" | grep .
}

# mirror OLD NEW: MirrorMaker 2 copies a topic, its configs and a group from one cluster to another.
# It runs the guide's file, including the lines for a cluster with one broker. The added lines only
# name the topic and the group, and shorten MirrorMaker's intervals.
mirror() {
  local old=$1 new=$2 copy=old.$NAME
  from_guide properties |
    sed -E "s/^(old.bootstrap.servers)=.*/\1=$old/; s/^(new.bootstrap.servers)=.*/\1=$new/" \
      >"$WORK/mirror.properties"
  printf '%s\n' "old->new."{topics,groups}"=$NAME" offset.flush.interval.ms=1000 \
    {sync.group.offsets,sync.topic.configs,emit.checkpoints}.interval.seconds=2 \
    refresh.{topics,groups}.interval.seconds=2 >>"$WORK/mirror.properties"
  from_guide sh | sed "s/^old=.*/old=$old new=$new topic=$NAME partitions=1/" >"$WORK/check.sh"

  # The source starts at offset 1000, so its offsets differ from those of the copy.
  BOOTSTRAP=$old
  tool TopicCommand --create --topic "$NAME" --partitions 1 \
    --config cleanup.policy=compact,delete --config compression.type=lz4
  records 1001 2000 | kcat_client produce
  delete_records_before 1000
  "${JAVA[@]}" -cp 'target/lib/mirror/*' org.apache.kafka.connect.mirror.MirrorMaker \
    "$WORK/mirror.properties" &
  local mirror_maker=$!
  records 1 100 | kcat_client produce
  kcat_client consume 100 | is_records 1 100
  BOOTSTRAP=$new eventually has_config "$copy" 'cleanup.policy=compact,delete'
  BOOTSTRAP=$new has_config "$copy" 'compression.type=lz4'
  BOOTSTRAP=$new eventually has_offset "$copy"
  configs --alter --topic "$NAME" --add-config min.compaction.lag.ms=3600000

  # Only committed records arrive, and an open transaction holds back the records behind it.
  echo key:aborted | jvm kafka Transaction abort
  records 101 120 | jvm kafka Transaction commit
  echo key:open | jvm kafka Transaction leave-open
  records 121 150 | kcat_client produce
  BOOTSTRAP=$new eventually has_config "$copy" 'min.compaction.lag.ms=3600000'
  eventually copy_contains ':value120$'
  read_copy | is_records 1 120

  # The next transaction aborts the open one. The source then ends with records that are never
  # copied. Once the guide's check prints nothing, the copy must be complete.
  echo key:aborted | jvm kafka Transaction abort
  eventually check_prints ''
  read_copy | is_records 1 150

  # The group has the topic's name, and MirrorMaker stores an offset of 0 for its checkpoints. The
  # check must ignore that one, whether it is read before or after the topic's.
  [[ $(grep -c Checkpoint "$WORK/copied") == 0 ]]

  # The check finds a record that is not copied, also if the offset that it asks for is deleted.
  kill "$mirror_maker"
  wait "$mirror_maker" || (($? == 143))
  local end
  end=$(kcat -b "$old" -Q -t "$NAME:0:-1" | awk '{ print $NF }')
  records 151 152 | kcat_client produce
  check_prints "$NAME/0/$end is not copied"
  delete_records_before $((end + 1))
  check_prints "$NAME/0/$((end + 1)) is not copied"

  # The group continues on the target. It may repeat records, because MirrorMaker translates offsets
  # conservatively, but it must neither start over nor skip one.
  BOOTSTRAP=$new
  local offset
  offset=$(offset_in "$copy")
  ((offset > 0 && offset <= 100))
  limited kcat -b "$new" -K: -c $((150 - offset)) -G "$NAME" "$copy" |
    is_records $((offset + 1)) 150
}

read_copy() { limited kcat -C -b "$new" -K: -e -q -t "$copy"; }
copy_contains() { read_copy | contains "$1"; }

check_prints() {
  local output
  output=$(cd "$WORK" && limited sh -e check.sh) && [[ $output == "$1" ]]
}

delete_records_before() {
  echo '{"partitions": [{"topic": "'"$NAME"'", "partition": 0, "offset": '"$1"'}]}' >"$WORK/delete"
  tool DeleteRecordsCommand --offset-json-file "$WORK/delete" | contains "low_watermark: $1\$"
}

configs() { tool ConfigCommand "$@"; }
has_config() { tool TopicCommand --describe --topic "$1" | contains "$2"; }
offset_in() { groups --describe --group "$NAME" | awk -v topic="$1" '$2 == topic { print $4 }'; }
has_offset() { offset_in "$1" | contains '^[1-9]'; }

scenario_mirror_in() {
  local target=$BOOTSTRAP
  start_kafka
  mirror "$BOOTSTRAP" "$target"
}

scenario_mirror_out() {
  local source=$BOOTSTRAP
  start_kafka
  mirror "$source" "$BOOTSTRAP"
}

scenario_operator_tools() {
  create_topic "$NAME"
  records 1 100 | kcat_client produce
  tool LogDirsCommand --describe --topic-list "$NAME" | contains "\"$NAME-0\",\"size\":[1-9]"
  tool GetOffsetShell --topic "$NAME" --time max-timestamp | contains "^$NAME:0:[0-9]"
  tool MetadataQuorumCommand describe --status | contains '^LeaderId: +[1-9]'
  tool MetadataQuorumCommand describe --replication | contains Leader
  tool FeatureCommand describe | contains 'metadata.version'
  tool LeaderElectionCommand --election-type preferred --topic "$NAME" --partition 0

  local replicas
  replicas=$(tool TopicCommand --describe --topic "$NAME" |
    sed -nE 's/.*Partition: 0\s.*Replicas: ([0-9,]+).*/\1/p' | rev)
  echo "{\"partitions\":[{\"topic\":\"$NAME\",\"partition\":0,\"replicas\":[$replicas]}]}" >"$WORK/plan"
  tool reassign.ReassignPartitionsCommand --execute --reassignment-json-file "$WORK/plan" --throttle 1000000
  tool reassign.ReassignPartitionsCommand --verify --reassignment-json-file "$WORK/plan" |
    contains 'is completed'

  configs --alter --user "$NAME" --add-config 'SCRAM-SHA-512=[iterations=8192,password=secret]'
  configs --describe --user "$NAME" | contains 'SCRAM-SHA-512=iterations=8192'
  tool AclCommand --add --allow-principal "User:$NAME" --producer --consumer --topic "$NAME" --group "$NAME"
  tool AclCommand --list --topic "$NAME" | contains 'operation=CREATE'
  tool AclCommand --remove --force --topic "$NAME"
  tool AclCommand --list --topic "$NAME" | (! contains operation=)
}
