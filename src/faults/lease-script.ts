/**
 * The part of a fault's lease that works without a Skein process. It is one script for busybox sh,
 * which makes changes, starts companions (helper processes), undoes both, and acts as the watchdog.
 * README.md describes its files and races.
 */

import { LEAVE_CGROUP_SCRIPT } from '../lib/linux/leave-cgroup.ts';

/** The script's last message on standard error when it refuses because the lease has ended. */
export const ENDED_TEXT = 'the lease has ended';

/** Processes are recorded as `pid group start-time`, since their ids are reused. */
const PROCESSES = `
# Sets state, group and started. The program's name may contain anything, even line breaks.
read_stat() {
  stat=
  { while read -r line; do stat=$line; done < /proc/$1/stat; } 2> /dev/null
  [ -n "$stat" ] || return 1
  set -- \${stat##*) }
  state=$1 group=$3 started=\${20}
}

record() { read_stat $1 && echo "$1 $group $started" > "$2"; }

# Sets pid and leader to the recorded process and its group.
exists() {
  pid= leader= since=
  { read -r pid leader since < "$1"; } 2> /dev/null
  [ -n "$since" ] && read_stat $pid && [ "$started" = "$since" ]
}

runs() { exists "$1" && [ $state != Z ]; }

# Whether a group that has lost its recorded process is still ours.
has_orphans() {
  kill -0 -$1 2> /dev/null || return 1
  for entry in /proc/[0-9]*; do
    [ $entry/cwd -ef files ] && read_stat \${entry#/proc/} && [ $group = $1 ] && return 0
  done
  return 1
}

# Sets now to the hundredths of a second since boot.
read_clock() {
  IFS='. ' read -r seconds hundredths idle < /proc/uptime
  now=$seconds$hundredths
}

# Opens a FIFO as descriptor 3 and sets period, so that "read -t" can wait without a process.
open_timer() {
  [ -p $1 ] || busybox mkfifo $1 || [ -p $1 ] || return
  exec 3<> $1
  # Not every build of busybox takes fractions of a second.
  period=$2
  [ -z "$(read -t 0.01 none 2>&1 <&3)" ] || period=1
}

# Waits while a command succeeds. Fails after $1 hundredths of a second.
wait_while() {
  read_clock
  patience=$((now + $1)) pause=1000
  shift
  while "$@" 2> /dev/null; do
    read_clock
    [ $now -lt $patience ] || return 1
    busybox usleep $pause
    [ $pause -gt 50000 ] || pause=$((pause * 2))
  done
}

# A signal for the group 0 or 1 would reach our own group, or every process.
end_group() {
  exists "$1" || { [ -n "$since" ] && has_orphans $leader; } || return 0
  victim=$leader
  [ "$victim" -gt 1 ] || return 0
  kill -TERM -$victim 2> /dev/null
  kill -CONT -$victim 2> /dev/null
  wait_while 200 runs "$1"
  kill -KILL -$victim 2> /dev/null
  # A search of /proc is dear, and the group is usually gone in a moment.
  wait_while 20 kill -0 -$victim || wait_while 100 has_orphans $victim
  return 0
}
`;

const STEPS = `
is_due() {
  [ -e ended ] && return 0
  deadline=0 limit=0
  read -r deadline < deadline
  read -r limit < limit
  read_clock
  ! { [ $now -lt $deadline ] && [ $now -lt $limit ]; }
}

refuse() { echo "$1" >&2; exit 1; }

has_lost_owner() { [ -e $1/owner ] && ! exists $1/owner; }

# Soon, since the runtime cannot remove a cgroup that has a process.
end_with_owner() {
  [ -e $1/owner ] && read -r owner rest < $1/owner && open_timer $1/timer 0.05 || return
  while kill -0 $owner 2> /dev/null; do read -t $period none <&3; done
  kill -KILL 0
}

# The order matters: either the watchdog finds the record, or this process finds the end.
begin() {
  is_due && refuse '${ENDED_TEXT}'
  end_group $1/process
  record $$ $1/process || refuse 'the change cannot be recorded in /run'
  is_due && refuse '${ENDED_TEXT}'
  has_lost_owner $1 && refuse 'the process has ended'
  echo 0 2> /dev/null > /proc/self/oom_score_adj
}

# Fails with 1 if the inverse has failed, and with 2 if it hung. Its words are in the file "output".
undo() {
  [ -e $1/process ] || return 0
  end_group $1/process
  [ -e $1/undo ] || return 0
  has_lost_owner $1 && return 0
  read -r timeout < timeout
  busybox setsid busybox sh $1/undo < /dev/null > $1/output 2>&1 3<&- &
  inverse=$!
  if wait_while $timeout kill -0 $inverse; then
    wait $inverse && return 0
    code=$?
    has_lost_owner $1 && return 0
    echo "its inverse ended with code $code" >> $1/output
    return 1
  fi
  kill -KILL -$inverse
  echo 'its inverse did not end in time' >> $1/output
  return 2
}

forget() { busybox rm -rf $1; }
`;

/**
 * The watchdog. Until the deadline it uses only shell builtins, and sleeps by reading from a FIFO.
 */
const WATCHDOG = `
# Of two watchdogs that were started at once, the one that is not on record leaves.
is_in_charge() {
  [ -p timer ] && [ ! -e settled ] || return 1
  # The shell reads byte by byte, so a writer can cut the line short.
  read -r pid leader since < watchdog || return 0
  [ "$leader" = $$ ]
}

mark_end() {
  [ -e ended ] || echo $1 > ended
}

# The steps count down, so that the newest comes first. One that fails holds up no other.
# Companions without a change between them end together, since each may take seconds.
sweep() {
  failed= ending=
  for step in steps/*; do
    is_in_charge || exit 0
    if [ ! -e $step/undo ]; then
      { undo $step; forget $step; } &
      ending="$ending $!"
      continue
    fi
    [ -z "$ending" ] || wait $ending
    ending=
    if undo $step; then forget $step; else failed=yes; fi
  done
  [ -z "$ending" ] || wait $ending
  true > swept
  [ -z "$failed" ]
}

guard() {
  trap 'mark_end LeaseExpired; pauses=' TERM
  record_self guard
  pauses='1 2 4 8 15 30'
  while is_in_charge && ! is_due; do read -t $period none <&3; done
  is_in_charge || exit 0
  [ -e ended ] || { [ $now -lt $limit ] && mark_end LeaseExpired; } || mark_end DurationOver
  until sweep || [ -z "$pauses" ]; do
    set -- $pauses
    read -t $1 none <&3
    shift
    [ -z "$pauses" ] || pauses=$*
  done
  # Nothing is deleted through a mount.
  busybox grep -qF " $PWD/files" /proc/self/mountinfo || busybox rm -rf files
  true > settled
}

record_self() { read -r self rest < /proc/self/stat && record $self $1; }

# The guard has a parent that replaces it, and goes on without that parent.
keep_guard() {
  # Whoever started it may be gone.
  trap '' PIPE
  record_self watchdog && echo recorded
  exec < /dev/null > /dev/null 2>&1
  trap - PIPE
  while is_in_charge; do
    (guard) || read -t $period none <&3
  done
}

watch() {
  trap '' HUP INT TERM
  open_timer timer 0.25 || exit
  echo -1000 2> /dev/null > /proc/self/oom_score_adj
  # This waits only until keep_guard has closed its output.
  [ "$(keep_guard &)" = recorded ] || refuse 'it cannot be recorded in /run'
}
`;

/**
 * The whole script. Its arguments are the lease's directory, a verb, and for most verbs a step and
 * its command. The caller must start it in a new session.
 */
export const LEASE_SCRIPT = `
cd "$1" 2> /dev/null || { echo '${ENDED_TEXT}' >&2; exit 1; }
verb=$2 step=$3
shift 3
${PROCESSES}${STEPS}${WATCHDOG}
leave_cgroup() {${LEAVE_CGROUP_SCRIPT}
}

case $verb in
watch)
  leave_cgroup
  watch
  ;;
apply)
  begin $step
  cd files && exec "$@"
  ;;
start)
  leave_cgroup
  begin $step
  # This shell stays as the recorded process, and takes the program's children with it.
  (
    end_with_owner $step &
    trap : TERM
    cd files && "$@"
    echo "exited with code $?"
    wait_while 500 kill -0 $$
    kill -KILL 0
  ) < /dev/null > $step/output 2>&1 &
  record $! $step/process
  if is_due; then echo '${ENDED_TEXT}' >&2; kill -KILL 0; fi
  ;;
revert)
  undo $step || { busybox cat $step/output >&2; exit 1; }
  forget $step
  ;;
abandon)
  undo $step
  [ $? = 2 ] || forget $step
  ;;
esac
`;

/**
 * Returns a script that runs the command `words` without shell expansion. The script first resets
 * its `oom_score_adj`, so that the command does not inherit the watchdog's protection.
 */
export function inverseScript(words: readonly string[]): string {
  const quoted = words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`);
  return `echo 0 2> /dev/null > /proc/self/oom_score_adj\ncd /\nexec ${quoted.join(' ')}\n`;
}
