#!/bin/sh
# Installs a package of Skein, and returns to the version before unless the new one is confirmed.
# It runs as skein-upgrade-guard.service, also at each boot, and needs nothing of either version.
# Every phase is recorded before it begins, and can be repeated from any point.
set -eu
umask 022
export LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
cd /var/lib/skein-upgrade

# More mean that the upgrade itself may be what takes the machine down.
INTERRUPTIONS_MAX=3
CRASHES_MAX=10
DPKG_SECONDS_MAX=900
LOCK_SECONDS_MAX=120
START_SECONDS_MAX=300
PAUSE_SECONDS_MAX=900
# Freed in steps when the disk is full, so that each later phase can be recorded.
SPARE_BYTES=1048576
SPARE_STEP_BYTES=65536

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

field() { dpkg-query --show --showformat="\${$1}" skein; }
last_words() { tail -n 6 log | tr -s '[:cntrl:] ' ' ' | tail -c 600; }
allocate() { fallocate --length "$2" "$1" || head -c "$2" /dev/zero >"$1"; }
is_dpkg_free() { dpkg --set-selections </dev/null >log 2>&1; }

# is_installed <version>
is_installed() {
  case "$(field Status) $(field Version)" in
    *" ok installed $1" | *" ok triggers-"*" $1") ;;
    *) return 1 ;;
  esac
}

# Rebuilds the installed package, whose file is usually long gone, and sets aside room to unpack it.
# It runs in a process of its own, since a caller that tests its result would turn off `set -e`.
repack() {
  rm -rf stage
  mkdir -p stage/DEBIAN
  dpkg-query --listfiles skein >listed
  # Only leaves: a directory of the package may be a link on this machine. dpkg's path-exclude leaves files out.
  awk '/^\/[^.]/ { all[$0]; sub(/\/[^\/]*$/, ""); parents[$0] }
    END { for (path in all) if (!(path in parents)) print path }' listed >leaves
  while IFS= read -r path; do
    if [ -e "$path" ] || [ -L "$path" ]; then printf '.%s\n' "$path"; fi
  done <leaves >listed
  { tar --create --directory=/ --no-recursion --files-from=- <listed && : >stage/whole; } |
    tar --extract --touch --directory=stage
  rm stage/whole
  dpkg-query --status skein >listed
  awk '/^[^ ]/ { keep = !/^(Status|Config-Version|Conffiles|Triggers-[A-Za-z]*):/ } keep' listed >stage/DEBIAN/control
  names=$(dpkg-query --control-list skein)
  for name in $names; do
    cp -p "$(dpkg-query --control-path skein "$name")" "stage/DEBIAN/$name"
  done
  TMPDIR=$PWD dpkg-deb -Zzstd -z1 --threads-max=1 --build stage old.deb
  rm -r stage listed leaves
  allocate reserve $(($(field Installed-Size) * 1024 * 5 / 4))
  allocate spare $SPARE_BYTES
  sync old.deb reserve spare .
}

# install_package <file> <version>: the node runs on while dpkg unpacks, until postrm stops it.
# The triggers of other packages wait until the node runs: they are slow, and their failure is not ours.
install_package() {
  SKEIN_UPGRADE_GUARD=1 SKEIN_UPGRADE_SERVICE=$service timeout --kill-after=10 $DPKG_SECONDS_MAX \
    dpkg --refuse-unsafe-io --force-confold --force-downgrade --no-triggers --install "$1" </dev/null >log 2>&1 || return
  # dpkg also exits with 0 when a setting of the machine makes it skip the package.
  is_installed "$2" && return
  echo "dpkg reported success, but has version $(field Version) as \"$(field Status)\"; see /etc/dpkg/dpkg.cfg.d" >>log
  return 1
}

# A node loads most of its files late, so a trial would not miss them. Manuals may be excluded on purpose.
# dpkg --verify exits with 0 whatever it finds.
is_program_whole() {
  found=$(dpkg --verify skein 2>log) || return
  found=$(echo "$found" | grep -F ' /usr/lib/skein/') || return 0
  echo "$found" >log
  return 1
}

# node_service <start or restart>: a failure shows in the trial.
node_service() {
  systemctl daemon-reload || :
  systemctl reset-failed "$service.service" || :
  timeout $START_SECONDS_MAX systemctl "$1" "$service.service" || :
}

start_installed() {
  node_service restart
  timeout --kill-after=10 $DPKG_SECONDS_MAX dpkg --triggers-only --pending </dev/null || :
  # dpkg syncs neither a package's directories nor what its scripts write. A plain `sync` would wait for stalled volumes.
  sync --file-system /usr/lib/skein /usr/share /etc /var/lib/dpkg
}

save_old() {
  if ! sh guard.sh repack >log 2>&1; then
    rm -rf stage old.deb reserve spare
    become Aborted "the installed version could not be saved: $(last_words)"
    return
  fi
  waited=0
  until is_dpkg_free; do
    [ $((waited += 2)) -le $LOCK_SECONDS_MAX ] || { become Aborted "dpkg is not available: $(last_words)"; return; }
    sleep 2
  done
  if [ -e undo ]; then
    become Aborted 'it was undone on request'
  elif [ "$(field Version)" != "$from" ]; then
    become Aborted "somebody else has installed version $(field Version)"
  else
    become Installing
  fi
}

install_new() {
  install_package new.deb "$to" || {
    become RollingBack "dpkg could not install version $to (exit code $?): $(last_words)"
    return
  }
  if is_program_whole; then
    start_installed
    become Trial
  else
    become RollingBack "files of version $to are missing or damaged after its installation: $(last_words)"
  fi
}

# Counts its sleeps, so a jump of the clock changes nothing. Each boot grants the whole time again.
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

# Tries for as long as it takes: there is nothing else to fall back on.
restore_old() {
  rm -f new.deb reserve
  pause=5
  while :; do
    # A person who has installed another version meanwhile is never overruled.
    case $(field Version) in
      "$to" | "$from" | '') ;;
      *) node_service start; become Aborted "somebody else has installed version $(field Version)"; return ;;
    esac
    if is_dpkg_free && install_old; then break; fi
    become RollingBack "$why" "version $from cannot be installed yet: $(last_words)" || :
    node_service start
    sleep $pause
    pause=$((pause * 2 < PAUSE_SECONDS_MAX ? pause * 2 : PAUSE_SECONDS_MAX))
  done
  start_installed
  become RolledBack "$why"
}

install_old() {
  install_package old.deb "$from" && return
  # dpkg has kept it, or a person has installed it from another file.
  is_installed "$from" && return
  # dpkg lets the scripts of the broken package veto its replacement.
  rm -f /var/lib/dpkg/info/skein.prerm /var/lib/dpkg/info/skein.postrm
  install_package old.deb "$from"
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
      Confirmed) if [ -e undo ] && [ -e old.deb ]; then become RollingBack 'it was undone on request'; else break; fi ;;
      RollingBack) restore_old ;;
      *) rm -rf stage old.deb reserve spare; break ;;
    esac
  done
  rm -f new.deb
}

# At a boot, cancels the start of a node whose files may be of two versions.
hold() {
  case $phase in
    Installing | RollingBack) systemctl --quiet is-active "$service.service" || systemctl stop "$service.service" ;;
  esac
}

[ -e state ] || exit 0
{ read -r phase; read -r why || :; } <state
{ read -r _; read -r from; read -r to; read -r seconds; read -r _; read -r service; } <attempt
case $1 in hold | run | repack) "$1" ;; *) exit 2 ;; esac
