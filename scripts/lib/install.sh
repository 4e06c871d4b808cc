# Installs what a clean Debian or Ubuntu machine lacks; sourced by the entry scripts. Does nothing when all is there.

root=$(CDPATH= cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)

say() { printf '== %s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }

# need <program or path> <package>: remembers the package when the program is missing.
missing=()
need() {
  if [[ $1 == /* ]]; then [[ -e $1 ]]; else command -v "$1" >/dev/null; fi && return
  [[ " ${missing[*]} " == *" $2 "* ]] || missing+=("$2")
}

# install_packages [compiler] [browser] [site] [test] [machine] [bench]: installs the packages that
# every script needs, plus the named groups. Injecting disk and clock faults needs `compiler`.
install_packages() {
  export PATH="$PATH:/usr/sbin:/sbin:/snap/bin"
  need dockerd docker.io
  need docker docker-cli
  # A lab also works without crun, so a system without apt is not asked for it.
  ! command -v apt-get >/dev/null || need crun crun
  need nft nftables
  [[ -e /usr/libexec/cni/ptp ]] || need /usr/lib/cni/ptp containernetworking-plugins
  need ip iproute2
  need nsenter util-linux
  need sysctl procps
  need busybox busybox-static
  need kubectl kubernetes-client
  need curl curl
  need unbound unbound
  need wg wireguard-tools
  # Ubuntu 22.04 calls the program `wireguard`. Its kernel has WireGuard, so no node needs the program.
  is_installed wireguard-go || need wireguard-go wireguard-go
  need keepalived keepalived
  need haproxy haproxy
  need qemu-io qemu-utils
  need qemu-storage-daemon qemu-system-common
  need socat socat
  need mkfs.xfs xfsprogs
  need mkfs.ext4 e2fsprogs
  local group
  for group; do
    case $group in
      compiler) need gcc gcc; need /usr/include/stdio.h libc6-dev ;;
      browser) need /usr/bin/chromium chromium ;;
      site) need pg_ctlcluster postgresql; need restic restic; need /usr/bin/sqlite3 sqlite3; need sshd openssh-server ;;
      test) need /usr/bin/chromium chromium; need named bind9; need nsupdate bind9-dnsutils; need conntrack conntrack; need debootstrap debootstrap; need eatmydata eatmydata; need fio fio; need git git; need luacheck lua-check; need ndisc6 ndisc6; need openssl openssl; need patchelf patchelf; need pgrep procps; need prometheus prometheus; need prometheus-alertmanager prometheus-alertmanager; need pebble pebble; need /usr/lib/squid/security_file_certgen squid-openssl; need microsocks microsocks; need stress-ng stress-ng; need strace strace; need xz xz-utils; need rpmbuild rpm; need createrepo_c createrepo-c; need apt-ftparchive apt-utils; need gpg gpg; need gpg-agent gpg-agent; need ssh openssh-client; need sshd openssh-server; need tcpdump tcpdump; need getfattr attr; need setfacl acl; need setcap libcap2-bin; need qemu-aarch64 qemu-user; need /usr/bin/redis-check-rdb redis-tools ;;
      machine) need bc bc; need bison bison; need debootstrap debootstrap; need depmod kmod; need eatmydata eatmydata; need flex flex; need gcc gcc; need /usr/include/stdio.h libc6-dev; need make make; need mke2fs e2fsprogs; need qemu-img qemu-utils; need qemu-system-aarch64 qemu-system-arm; need qemu-system-x86_64 qemu-system-x86; need ssh openssh-client; need xz xz-utils ;;
      bench) need /usr/bin/chromium chromium; need ndisc6 ndisc6; need dnsperf dnsperf; need fio fio; need h2load nghttp2-client; need iperf3 iperf3; need patchelf patchelf; need pg_ctlcluster postgresql; need wrk wrk ;;
    esac
  done
  # The dynamically linked busybox of some installations cannot run alone in an image.
  if command -v busybox >/dev/null && ldd "$(command -v busybox)" >/dev/null 2>&1; then missing+=(busybox-static); fi
  [[ ${#missing[@]} -eq 0 ]] && return
  command -v apt-get >/dev/null ||
    fail "this system has no apt. Install what Debian calls ${missing[*]} (docs/start/requirements.md has other names), and repeat this command."
  [[ $(id -u) == 0 ]] || fail "missing: ${missing[*]}; run this script as root to install them"
  apt_install "${missing[@]}"
  missing=()
}

. "$root/scripts/lib/apt.sh"
. "$root/scripts/lib/modules.sh"
. "$root/scripts/lib/test-programs.sh"
. "$root/scripts/lib/rights.sh"
