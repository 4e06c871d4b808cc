# The part of guard.sh that knows dpkg.
MANAGER=dpkg OLD=old.deb NEW=new.deb DATABASE=/var/lib/dpkg SETTINGS=/etc/dpkg/dpkg.cfg.d
export DEBIAN_FRONTEND=noninteractive

field() { dpkg-query --show --showformat="\${$1}" skein; }
installed_version() { field Version; }
installed_state() { field Status; }
installed_bytes() { echo $(($(field Installed-Size) * 1024)); }
is_manager_free() { dpkg --set-selections </dev/null >log 2>&1; }
list_changed_files() { dpkg --verify skein; }
run_triggers() { in_time dpkg --triggers-only --pending || :; }

# is_installed <version>
is_installed() {
  case "$(field Status) $(field Version)" in
    *" ok installed $1" | *" ok triggers-"*" $1") ;;
    *) return 1 ;;
  esac
}

rebuild_installed() {
  rm -rf stage
  mkdir -p stage/DEBIAN
  dpkg-query --listfiles skein >listed
  # Archive only the leaf paths, because a directory of the package may be a symlink on this
  # machine. Skip missing files, which dpkg's path-exclude may have left out.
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
  (cd stage && find etc -type f -printf '/%p\n' 2>/dev/null || :) >stage/DEBIAN/conffiles
  [ -s stage/DEBIAN/conffiles ] || rm stage/DEBIAN/conffiles
  TMPDIR=$PWD dpkg-deb -Zzstd -z1 --threads-max=1 --build stage old.deb
  rm -r stage listed leaves
}

# The triggers of other packages are deferred until the node runs. They are slow, and their failure
# must not fail the upgrade.
install_file() { in_time dpkg --refuse-unsafe-io --force-confold --force-downgrade --no-triggers --install "$1"; }
disable_installed_scripts() { rm -f /var/lib/dpkg/info/skein.prerm /var/lib/dpkg/info/skein.postrm; }
