# The part of guard.sh that knows rpm.
MANAGER=rpm OLD=old.rpm NEW=new.rpm DATABASE=$(rpm --eval '%{_dbpath}') SETTINGS=/etc/rpm
scripts=

# An interrupted transaction leaves two versions in the database, and a line for each.
query() { shown=$(rpm --query --queryformat="$1" skein 2>/dev/null) && echo "$shown"; }
installed_versions() { query '%{VERSION}\n' | tr '~' -; }
installed_version() { installed_versions | tail -n 1; }
installed_state() { echo installed: $(installed_versions); }
installed_bytes() { query '%{LONGSIZE}'; }
is_installed() { [ "$(installed_versions)" = "$1" ]; }
# `rpmdb --initdb` takes the transaction lock, and leaves an existing database unchanged.
is_manager_free() { in_time rpmdb --initdb >log 2>&1; }
# The exit code is ignored: `rpm --verify` also exits with 1 for an edited config.yaml.
list_changed_files() { rpm --verify --nodeps --noscripts --nomtime skein || :; }
run_triggers() { :; }

from_hex() { tr -d ' \n' | tr a-f A-F | basenc --base16 --decode; }
pad() { case $(($1 % 4)) in 1) printf '\0\0\0' ;; 2) printf '\0\0' ;; 3) printf '\0' ;; esac; }

# cpio_header <name> <mode> <size>: prints a header in the format "newc". rpm takes all other file
# attributes from the package header.
cpio_header() {
  name_bytes=$((${#1} + 1))
  printf '070701%08x%08x%08x%08x%08x%08x%08x%032x%08x%08x%s\0' 0 "$2" 0 0 1 0 "$3" 0 $name_bytes 0 "$1"
  pad $((110 + name_bytes))
}

# rpm requires every file in the payload, with its recorded size. A missing file, or a config file
# whose size has changed, is replaced by a stand-in of that many newlines. The file `stand-ins`
# lists their sizes and the paths at which rpm may install them.
write_payload() {
  while read -r mode size flags path; do
    # The top bits of the mode are the file type: 4 for a directory, and 10 for a symlink.
    type=$((mode >> 12))
    [ $type != 4 ] || { cpio_header ".$path" "$mode" 0; continue; }
    cpio_header ".$path" "$mode" "$size"
    if [ $type = 10 ]; then
      [ "$(readlink -n "$path" | wc -c)" = "$size" ] || refuse_changed
      readlink -n "$path"
    elif [ -e "$path" ] && [ "$(wc -c <"$path")" = "$size" ]; then
      cat "$path"
    else
      # The lowest bit of the flags marks a config file, which rpm does not replace.
      [ ! -e "$path" ] || [ $((flags & 1)) = 1 ] || refuse_changed
      printf '%s %s\n' "$size" "$path" "$size" "$path.rpmnew" >>stand-ins
      head -c "$size" /dev/zero | tr '\0' '\n'
    fi
    pad "$size"
  done
  cpio_header 'TRAILER!!!' 0 0
}

refuse_changed() {
  echo "$path has been changed; reinstall the package with dnf" >&2
  exit 1
}

# The rpm database has the package's header. An rpm file needs two parts before that header: a lead,
# and a signature header, which here holds the package header's SHA-256.
rebuild_installed() {
  mkdir -p stage
  : >stand-ins
  query '[%{FILEMODES} %{LONGFILESIZES} %{FILEFLAGS} %{FILENAMES}\n]' >stage/listed
  digest=$(query '%{SHA256HEADER}')
  header=$(query '%{HEADERIMMUTABLE}')
  magic=8eade80100000000
  {
    printf 'edabeedb 0300 0000 0000 %0132x 0001 0005 %032x' 0 0 | from_hex
    echo $magic 00000002 00000051 0000003e 00000007 00000041 00000010 00000111 00000006 00000000 00000001 | from_hex
    printf '%s\0' "$digest"
    echo 0000003e 00000007 ffffffe0 00000010 00000000000000 $magic "$header" | from_hex
    { write_payload <stage/listed; : >stage/whole; } | gzip -1
  } >$OLD
  rm stage/whole
  rm -r stage
  sync stand-ins
}

# Deletes the stand-ins that rpm has installed. A config file that an admin has written or emptied
# is kept: it has content other than newlines, or a different size.
remove_stand_ins() {
  while read -r size stand_in; do
    [ -f "$stand_in" ] && [ "$(wc -c <"$stand_in")" = "$size" ] || continue
    grep -q . "$stand_in" || rm -f -- "$stand_in"
  done <stand-ins
}

# rpm unpacks each file to `<path>;<time>`, and fails if that name exists. An interrupted
# transaction leaves such files, and the time can repeat after a boot without a clock.
remove_half_unpacked() {
  find /usr/lib/skein/ -name '*;????????' -delete || :
  rpm --query --package --list --nodigest --nosignature "$1" | grep -v '^/usr/lib/skein/' |
    while read -r path; do rm -f -- "$path;"????????; done
}

# --nosignature: the package was verified with the cluster's key, and the machine need not have the
# OpenPGP key. Digests are not checked for the old package, whose payload was rebuilt.
install_file() {
  options="--oldpackage --replacepkgs --nosignature $scripts"
  [ "$1" = $NEW ] || options="$options --nodigest --nofiledigest"
  remove_half_unpacked "$1"
  in_time rpm --upgrade $options "$1" || return
  [ "$1" = $NEW ] || remove_stand_ins
}

disable_installed_scripts() { scripts='--nopreun --nopostun'; }
