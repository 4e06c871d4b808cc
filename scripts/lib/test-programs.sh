# Installs programs that only tests and benchmarks run; sourced by install.sh.

# Packages of conda-forge with programs that tests run and Debian lacks. See test/support/stock-program.ts.
stock_packages=(kubernetes-server=1.34.3 kubernetes-helm=4.2.0 rclone=1.73.3 restic=0.18.1 go-sops=3.13.1 age=1.3.1)
# Helm 3's program has the same file name as Helm 4's, so it is installed under its own prefix and
# linked as helm3.
stock_helm3=kubernetes-helm=3.19.0

# Runs after install_modules, since `npm ci` empties node_modules. A failure here fails only the tests that run these programs.
install_stock_programs() {
  local prefix="$root/node_modules/.cache/stock-programs"
  [[ -f $prefix/packages && $(<"$prefix/packages") == "${stock_packages[*]} $stock_helm3" ]] && return
  if ! command -v micromamba >/dev/null; then
    say "micromamba is missing: install it, or put the programs of ${stock_packages[*]} (conda-forge) on the PATH"
    return
  fi
  say "installing from conda-forge: ${stock_packages[*]}"
  rm -rf "$prefix"
  local create=(micromamba create --quiet --yes --no-deps --override-channels --channel conda-forge)
  if "${create[@]}" --prefix "$prefix" "${stock_packages[@]}" >/dev/null && "${create[@]}" --prefix "$prefix/helm3" "$stock_helm3" >/dev/null; then
    ln -s ../helm3/bin/helm "$prefix/bin/helm3"
    echo "${stock_packages[*]} $stock_helm3" >"$prefix/packages"
  else
    say 'the installation failed: tests that run these programs will fail'
  fi
}

# Installs what the system, slow and end-to-end tiers run.
install_test_programs() {
  . "$root/scripts/lib/debian-roots.sh"
  install_packages compiler site test
  install_debian_roots &
  install_debian_testing
  wait
}

# A second Docker, two versions of containerd and a registry (test/support/dockerd.ts, containerd.ts). A failure here fails only the tests that run them.
install_debian_testing() {
  "$root/scripts/lib/unpack-debian.sh" /var/cache/skein-test/debian-testing docker || say "tests with Debian testing's Docker will fail"
  "$root/scripts/lib/unpack-debian.sh" /var/cache/skein-test/containerd-1.7 containerd || say 'tests with containerd 1.7 will fail'
  use_recent_kubectl
}

# For one node of the reference site, and for benchmarks. Debian 12's containerd is too old.
install_newest_containerd() {
  "$root/scripts/lib/unpack-debian.sh" /var/cache/skein-test/debian-testing docker || say "Debian testing's containerd is not available"
}

# Tests use commands of kubectl 1.32, but Debian 12 has 1.20. If the installed kubectl is too old,
# this puts Debian 13's first on the PATH.
use_recent_kubectl() {
  local folder=/var/cache/skein-test/kubectl
  [[ $(kubectl version --client 2>/dev/null) =~ v1\.([0-9]+)\. ]] && ((BASH_REMATCH[1] >= 32)) && return
  if "$root/scripts/lib/unpack-debian.sh" "$folder" kubectl; then
    export PATH="$folder/bin:$PATH"
  else
    say 'tests that need kubectl 1.32 or newer will fail: put one on the PATH'
  fi
}
