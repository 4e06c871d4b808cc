#!/usr/bin/env bash
# unpack-debian.sh <folder> <what>: unpacks packages of another Debian release, with all that they depend on, into <folder>/root; the programs are in <folder>/bin.
# Delete the folder to get newer versions.
set -euo pipefail
. "$(dirname -- "${BASH_SOURCE[0]}")/testing-apt.sh"
folder=$(realpath -m -- "$1")
case ${2:-} in
  docker)
    suite=testing packages=(docker.io crun docker-registry)
    programs=(dockerd docker-init docker-proxy containerd containerd-shim-runc-v2 ctr runc crun docker-registry)
    checks=({dockerd,containerd,runc,crun,docker-registry}' --version')
    ;;
  # The oldest containerd that Skein supports.
  containerd)
    suite=trixie packages=(containerd crun) programs=(containerd containerd-shim-runc-v2 ctr runc crun)
    checks=({containerd,ctr,runc,crun}' --version')
    ;;
  etcd) suite=testing packages=(etcd-server) programs=(etcd) checks=('etcd --version') ;;
  kubectl) suite=trixie packages=(kubectl) programs=(kubectl) checks=('kubectl version --client') ;;
  newest-kubectl) suite=testing packages=(kubectl) programs=(kubectl) checks=('kubectl version --client') ;;
  oldest-kubectl) suite=bookworm packages=(kubernetes-client) programs=(kubectl) checks=('kubectl version --client') ;;
  # These packages are used only to build images, so none of their programs has to run here.
  patroni) suite=trixie packages=(patroni postgresql) programs=() checks=() ;;
  syslog-ng) suite=trixie packages=(syslog-ng-core) programs=() checks=() ;;
  *) echo "usage: $0 <folder> docker|containerd|etcd|kubectl|newest-kubectl|oldest-kubectl|patroni|syslog-ng" >&2; exit 2 ;;
esac

# Test files run in parallel, so take a lock.
mkdir -p -- "$folder"
exec 9<"$folder"
flock 9

# The programs name their libraries by absolute path, so a folder that has moved is unpacked again.
has_programs() { for name in "${programs[@]}"; do [[ -e $folder/bin/$name ]] || return; done; }
[[ -f $folder/unpacked-at && $(<"$folder/unpacked-at") == "$folder" ]] && has_programs && exit
echo "== unpacking ${packages[*]} of Debian $suite" >&2

apt=$(mktemp -d)
trap 'rm -rf -- "$apt"' EXIT
configure_testing_apt "$apt"
if [[ $suite != testing ]]; then
  sed -i "s/ testing main$/ $suite main/" "$apt/sources.list"
  apt-get -c "$apt/apt.conf" -qq update --error-on=any
fi
apt-get -c "$apt/apt.conf" -qq install --download-only --no-install-recommends "${packages[@]}"

rm -rf -- "$folder/root" "$folder/bin"
mkdir -p "$folder/root" "$folder/bin"
for package in "$apt"/archives/*.deb; do dpkg-deb --extract "$package" "$folder/root"; done
loader=$(find "$folder/root" -type f -name 'ld-linux*.so*' -print -quit)
for name in "${programs[@]}"; do
  program=$(PATH=$folder/root/usr/sbin:$folder/root/usr/bin:$folder/root/usr/libexec/docker type -P "$name") || {
    echo "Debian $suite's ${packages[0]} no longer comes with $name: add its package to $0" >&2
    exit 1
  }
  # dockerd and runc execute /proc/self/exe, so a wrapper that calls the loader would not work.
  if [[ $(LC_ALL=C ldd "$program" 2>&1) == *'not found'* ]]; then
    patchelf --set-interpreter "$loader" "$program"
    patchelf --force-rpath --set-rpath "$(dirname "$loader")" "$program"
  fi
  ln -s "$program" "$folder/bin/$name"
done
for check in "${checks[@]}"; do "$folder"/bin/$check >/dev/null; done
echo "$folder" >"$folder/unpacked-at"
