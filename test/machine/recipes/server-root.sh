# Makes the disks of Debian 13 servers; sourced by their recipes. A guest gets its name and address from the kernel's
# command line.
root=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/../../..")
. "$root/scripts/lib/debian-roots.sh"
folder=$(realpath -- "$1")
guest=$folder/trixie

base=(systemd-resolved udev libpam-systemd apparmor openssh-server sudo procps kmod ca-certificates curl iproute2
  kubernetes-client e2fsprogs)

inside() { env -u TMPDIR DEBIAN_FRONTEND=noninteractive LC_ALL=C chroot "$guest" "$@"; }
install_inside() { inside apt-get -y --no-install-recommends install "$@"; }

# begin_server <package>...: makes the root $guest with the base system. The packages are downloaded for install_inside.
begin_server() {
  # These are only downloaded, so that installing Skein's package brings them as it does for a user.
  local dependencies
  dependencies=$(sed -n 's/^Depends: //p' "$root/scripts/packaging/control")
  debian_roots=$folder make_debian_root trixie "$(printf '%s, ' "${base[@]}" "$@")$dependencies"
  mount -t proc proc "$guest/proc"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$guest/usr/sbin/policy-rc.d"
  install_inside "${base[@]}"
}

# Turns $guest into the disk `root.raw`, and makes the `key` that logs in as root.
finish_server() {
  inside systemctl enable systemd-networkd
  inside systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer e2scrub_all.timer e2scrub_reap.service
  umount "$guest/proc"

  rm "$guest"/{usr/sbin/policy-rc.d,etc/hostname}
  : >"$guest/etc/machine-id"
  echo '127.0.0.1 localhost' >"$guest/etc/hosts"
  ssh-keygen -q -t ed25519 -N '' -C '' -f "$folder/key"
  install -D -m 600 "$folder/key.pub" "$guest/root/.ssh/authorized_keys"

  # User-mode Linux has no initrd and brings its modules on a second disk.
  mkdir -p "$guest/usr/lib/modules"
  install /dev/stdin "$guest/usr/local/sbin/init-user-mode-linux" <<'INIT'
#!/bin/sh
mount -t ext4 -o ro /dev/ubdb /usr/lib/modules
exec /sbin/init
INIT

  mke2fs -q -t ext4 -E lazy_itable_init=0,lazy_journal_init=0 -d "$guest" "$folder/root.raw" 12G
  rm -rf --one-file-system "$guest" "$guest.dependencies"
}
