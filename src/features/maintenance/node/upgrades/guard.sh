#!/bin/sh
# Installs a package of Skein, and returns to the version before unless the new one is confirmed.
# It runs as skein-upgrade-guard.service, also at each boot, and needs nothing of either version.
# Every phase is recorded before it begins, and can be repeated from any point.
set -eu
umask 022
export LC_ALL=C PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd /var/lib/skein-upgrade
# guard-deb.sh or guard-rpm.sh.
. ./format.sh

# More interruptions than this suggest that the upgrade itself is taking the machine down.
INTERRUPTIONS_MAX=3
CRASHES_MAX=10
MANAGER_SECONDS_MAX=900
LOCK_SECONDS_MAX=120
START_SECONDS_MAX=300
PAUSE_SECONDS_MAX=900
# The size of the file `spare`. When the disk is full, the file is shrunk in steps, so that each
# later phase can still be recorded.
SPARE_BYTES=1048576
SPARE_STEP_BYTES=65536

# Ubuntu's Rust coreutils sync all file systems for `sync <file>`, which waits for stalled volumes.
if command -v gnusync >/dev/null; then sync() { gnusync "$@"; }; fi

# put <file> <lines...>: replaces a file durably.
put() {
  file=$1
  shift
  printf '%s\n' "$@" >"$file.new" && sync "$file.new" && mv "$file.new" "$file" && sync .
}

# become <phase> [<why>] [<what hinders it>]
become() {
  phase=$1 why=${2-}
  echo "$*"
  until put state "$@"; do
    [ -s spare ] && truncate --size=-$SPARE_STEP_BYTES spare || return 1
  done
}

in_time() { timeout --kill-after=10 $MANAGER_SECONDS_MAX "$@" </dev/null; }
last_words() { tail -n 6 log | tr -s '[:cntrl:] ' ' ' | tail -c 600; }
allocate() { fallocate --length "$2" "$1" || head -c "$2" /dev/zero >"$1"; }

# Rebuilds the installed package, whose file is usually long gone, and sets aside room to unpack it.
# It runs in a process of its own, since a caller that tests its result would turn off `set -e`.
repack() {
  rebuild_installed
  allocate reserve $(($(installed_bytes) * 5 / 4))
  allocate spare $SPARE_BYTES
  sync $OLD reserve spare .
}

# install_package <file> <version>: the node keeps running while the files are unpacked, until a
# script of the package stops it.
install_package() {
  (export SKEIN_UPGRADE_GUARD=1 SKEIN_UPGRADE_SERVICE="$service" && install_file "$1") >log 2>&1 || return
  # dpkg also exits with 0 when a setting of the machine makes it skip the package.
  is_installed "$2" && return
  echo "$MANAGER reported success, but has version $(installed_version) as \"$(installed_state)\"; see $SETTINGS" >>log
  return 1
}

# Verifies the installed program files. A node loads most files lazily, so a trial would not notice
# missing files. Only /usr/lib/skein is checked, since manuals may be excluded on purpose.
is_program_whole() {
  found=$(list_changed_files 2>log) || return
  found=$(echo "$found" | grep -F ' /usr/lib/skein/') || return 0
  echo "$found" >log
  return 1
}

# node_service <start or restart>: errors are ignored here, because the trial detects them.
node_service() {
  systemctl daemon-reload || :
  systemctl reset-failed "$service.service" || :
  timeout $START_SECONDS_MAX systemctl "$1" "$service.service" || :
}

start_installed() {
  node_service restart
  run_triggers
  # Neither dpkg nor rpm syncs everything that a package and its scripts write. Sync only these file
  # systems, because a plain `sync` would wait for stalled volumes.
  sync --file-system /usr/lib/skein /usr/share /etc "$DATABASE"
}

save_old() {
  if ! sh guard.sh repack >log 2>&1; then
    rm -rf stage $OLD reserve spare
    become Aborted "the installed version could not be saved: $(last_words)"
    return
  fi
  waited=0
  until is_manager_free; do
    [ $((waited += 2)) -le $LOCK_SECONDS_MAX ] || { become Aborted "$MANAGER is not available: $(last_words)"; return; }
    sleep 2
  done
  if [ -e undo ]; then
    become Aborted 'it was undone on request'
  elif [ "$(installed_version)" != "$from" ]; then
    become Aborted "somebody else has installed version $(installed_version)"
  else
    become Installing
  fi
}

install_new() {
  install_package $NEW "$to" || {
    become RollingBack "$MANAGER could not install version $to (exit code $?): $(last_words)"
    return
  }
  if is_program_whole; then
    start_installed
    become Trial
  else
    become RollingBack "files of version $to are missing or damaged after its installation: $(last_words)"
  fi
}

# Waits for the confirmation. It counts sleeps instead of reading the clock, so a clock jump has no
# effect. After a reboot the full time starts again.
watch_trial() {
  timeout $START_SECONDS_MAX systemctl start "$service.service" || :
  waited=0
  while [ "$phase" = Trial ]; do
    crashes=$(systemctl show --value --property=NRestarts "$service.service") || :
    if [ -e undo ]; then
      become RollingBack 'it was undone on request'
    elif [ -e confirm ]; then
      become Confirmed
    elif [ "${crashes:-0}" -ge $CRASHES_MAX ]; then
      become RollingBack "version $to crashed $crashes times; journalctl -u $service on the node says why"
    elif [ $((waited += 1)) -gt "$seconds" ]; then
      become RollingBack "version $to was not confirmed healthy within $seconds s; see journalctl -u $service on the node"
    else
      sleep 1
    fi
  done
}

# Reinstalls the old version, and retries forever, because there is nothing else to fall back on.
restore_old() {
  rm -f $NEW reserve
  pause=5
  while :; do
    # A person who has installed another version meanwhile is never overruled.
    case $(installed_version) in
      "$to" | "$from" | '') ;;
      *) node_service start; become Aborted "somebody else has installed version $(installed_version)"; return ;;
    esac
    if is_manager_free && install_old; then break; fi
    become RollingBack "$why" "version $from cannot be installed yet: $(last_words)" || :
    node_service start
    sleep $pause
    pause=$((pause * 2 < PAUSE_SECONDS_MAX ? pause * 2 : PAUSE_SECONDS_MAX))
  done
  start_installed
  become RolledBack "$why"
}

install_old() {
  install_package $OLD "$from" && return
  # The old version may be in place anyway: the package manager may have kept it, or an operator may
  # have installed it from another file.
  is_installed "$from" && return
  # The prerm or postrm script of the broken package can block its replacement, so skip them.
  disable_installed_scripts
  install_package $OLD "$from"
}

count_start() {
  interruptions=$(cat starts 2>/dev/null || echo 0)
  put starts $((interruptions + 1)) || :
  [ "$interruptions" -gt $INTERRUPTIONS_MAX ] || return 0
  case $phase in
    Saving) become Aborted "it was interrupted $interruptions times" ;;
    *) become RollingBack "it was interrupted $interruptions times" ;;
  esac
}

run() {
  case $phase in Saving | Installing | Trial) count_start ;; esac
  while :; do
    case $phase in
      Saving) save_old ;;
      Installing) install_new ;;
      Trial) watch_trial ;;
      Confirmed) if [ -e undo ] && [ -e $OLD ]; then become RollingBack 'it was undone on request'; else break; fi ;;
      RollingBack) restore_old ;;
      *) rm -rf stage $OLD reserve spare; break ;;
    esac
  done
  rm -f $NEW
}

# Runs before each start of the guard. At a boot after an interrupted installation or rollback, it
# cancels the start of the node, whose files may be a mix of two versions.
hold() {
  case $phase in
    Installing | RollingBack) systemctl --quiet is-active "$service.service" || systemctl stop "$service.service" ;;
  esac
}

[ -e state ] || exit 0
{ read -r phase; read -r why || :; } <state
{ read -r _; read -r from; read -r to; read -r seconds; read -r _; read -r service; } <attempt
case $1 in hold | run | repack) "$1" ;; *) exit 2 ;; esac
