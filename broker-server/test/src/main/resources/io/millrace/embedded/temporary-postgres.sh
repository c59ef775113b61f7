# Runs PostgreSQL for TemporaryPostgres until standard input is closed, then deletes it.
# Arguments: the directory of the binaries, then the ports to try. Environment: PASSWORD.
set -eu
bin=$1
shift
trap '' HUP INT PIPE TERM # Outlive the JVM, in order to clean up.

directory=$(mktemp -d /tmp/millrace-postgres.XXXXXX)
export PGDATA="$directory/data" LC_ALL=C
as_owner=
trap '$as_owner "$bin/pg_ctl" stop -m immediate >/dev/null 2>&1 || :; rm -rf "$directory"' EXIT
cd "$directory"
echo "$PASSWORD" >password

if [ "$(id -u)" = 0 ]; then # PostgreSQL does not run as root.
  chown -R nobody .
  as_owner="setpriv --reuid=nobody --regid=$(id -g nobody) --clear-groups"
fi

$as_owner "$bin/initdb" -U postgres -A scram-sha-256 --pwfile=password -E UTF8 --no-sync >/dev/null
cat >>data/postgresql.conf <<END
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
dynamic_shared_memory_type = mmap
wal_level = logical
END

for port; do
  if $as_owner "$bin/pg_ctl" start -l log -o "-p $port" >/dev/null; then
    echo "port $port"
    cat >/dev/null
    exit
  fi
done
tail -n 5 log
exit 1
