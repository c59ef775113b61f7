# Finds or creates the class-data archive, which shortens the JVM's start: see
# docs/contributing/startup.md. This is not a command. bin/millrace sources it, which saves a
# process.
#
# Reads MILLRACE_CDS, $words, $java, $runtime, $common, $lib, $jar and $classpath.
# If there is an archive, sets $sharing to the JVM option that uses it.
#
# shellcheck shell=sh disable=SC2034,SC2086,SC2154

# The work directory is also the lock. It stays after a failure, with the log, so that later
# commands do not repeat the attempt.
create_archive() (
  mkdir "$archive.tmp" && cd "$archive.tmp" && exec >log 2>&1 || exit
  set -- "$@" "$java" $common -XX:+UseG1GC -XX:TieredStopAtLevel=1 -Xms512m -Xmx512m -cp "$classpath"
  # JDK 17 crashes if it archives a lambda that implements a Java 5 interface, as picocli's are.
  MILLRACE_LOG_FILE=broker.log "$@" -XX:DumpLoadedClassList=loaded io.millrace.tools.training.TrainingRun &&
    grep -v '^@lambda-proxy.*picocli' loaded >classes &&
    "$@" -Xshare:dump -XX:SharedClassListFile=classes -XX:SharedArchiveFile=archive &&
    touch -r "$lib/$jar" archive && sync archive && mv -f archive "$archive" && rm -rf "$archive.tmp"
)

key=$(echo "$runtime $classpath" | cksum)
archive=$lib/classes-${key%% *}.jsa
if [ ! -f "$archive" ] || [ "$lib/$jar" -nt "$archive" ] || [ "$lib/$jar" -ot "$archive" ]; then
  case "${MILLRACE_CDS:-background} $words" in
    'wait '*) create_archive </dev/null >/dev/null 2>&1 & wait ;; # With &, it survives Ctrl-C.
    'off '* | 'background broker start ' | 'background bench '*) ;;
    *) (exec </dev/null >/dev/null 2>&1; create_archive nice -n 19 &) ;;
  esac
fi
[ -r "$archive" ] && [ "${MILLRACE_CDS:-}" != off ] && sharing=-XX:SharedArchiveFile=$archive
