# Installs packages of Debian or Ubuntu without disturbing what the machine runs; sourced by install.sh.

# Packages whose service apt would start and enable, as package:service. Labs and tests run their own instances, and
# the machine's would take ports, change its name server (Unbound) or change its firewall (Docker).
package_services=(
  docker.io:docker docker-ce:docker containerd:containerd unbound:unbound unbound:unbound-resolvconf haproxy:haproxy
  keepalived:keepalived postgresql-common:postgresql prometheus:prometheus
  prometheus-alertmanager:prometheus-alertmanager bind9:named openssh-server:ssh squid-openssl:squid
)

is_installed() { [[ $(dpkg-query --show --showformat='${db:Status-Status}' "$1" 2>/dev/null) == installed ]]; }

# True if apt has a package of this name, or another package that provides the name.
is_available() { apt-get install --simulate --no-install-recommends "$1" >/dev/null 2>&1; }

# local_name <package of Debian 13>: prints the package that has the same program on this machine.
local_name() {
  case $1 in
    docker.io | docker-cli)
      # Docker's own packages conflict with the distribution's. Docker Desktop installs only the command.
      if is_installed docker-ce || is_installed docker-ce-cli || is_installed containerd.io; then
        if [[ $1 == docker.io ]]; then echo docker-ce; else echo docker-ce-cli; fi
      # Debian 12 and Ubuntu have the command in the daemon's package.
      elif [[ $1 == docker-cli ]] && is_available docker-cli; then echo docker-cli
      else echo docker.io
      fi
      ;;
    *) echo "$1" ;;
  esac
}

# explain_refusal <what apt said> <package>...: exits with the one thing that the user can do.
explain_refusal() {
  local said=$1 package
  shift
  for package; do
    is_available "$package" && continue
    [[ $package != kubernetes-client ]] ||
      fail 'kubectl is missing, and apt has no package of it. Install kubectl, on Ubuntu with: sudo snap install kubectl --classic'
    fail "apt cannot install $package. Check the package sources (Ubuntu needs \"universe\"), and see: apt-get install $package"
  done
  fail "apt cannot install $*: $said"
}

# without_services <command>...: runs the command, and keeps the services in the array `services`
# from starting, now and at the next boot.
without_services() (
  if [[ ${#services[@]} -gt 0 && -d /run/systemd/system ]]; then
    units=("${services[@]/%/.service}" "${services[@]/%/.socket}")
    systemctl mask --quiet --runtime "${units[@]}" 2>/dev/null # It warns that they do not exist yet.
    # Most services have no socket, and systemctl refuses a whole list for one unit that does not exist.
    trap 'systemctl unmask --quiet --runtime "${units[@]}"
      for unit in "${units[@]}"; do systemctl disable --no-reload "$unit" &>/dev/null || :; done' EXIT
  else
    trap 'for service in "${services[@]}"; do { update-rc.d "$service" disable && service "$service" stop; } &>/dev/null || :; done' EXIT
  fi
  "$@"
)

# apt_install <package of Debian 13>...: installs all of the packages, or exits before it has installed any.
apt_install() {
  local -x DEBIAN_FRONTEND=noninteractive LC_ALL=C NEEDRESTART_SUSPEND=1
  # A new machine is often still running its unattended upgrades, so wait for dpkg's lock.
  local install=(apt-get install --yes --no-install-recommends -o DPkg::Lock::Timeout=300)
  local package packages plan removed entry services=()
  # One broken third-party source fails the update even if the distribution's lists were fetched.
  apt-get update -qq || say 'apt-get update has failed; going on with the lists that apt has'
  mapfile -t packages < <(for package; do local_name "$package"; done | sort -u)
  plan=$("${install[@]}" --simulate "${packages[@]}" 2>&1) || explain_refusal "$plan" "${packages[@]}"
  # busybox-static is the same program as the busybox that it replaces.
  removed=$(awk '$1 == "Remv" && $2 != "busybox" {printf " %s", $2}' <<<"$plan")
  [[ -z $removed ]] || fail "apt would remove$removed. If you agree, run: apt-get install ${packages[*]}"
  for entry in "${package_services[@]}"; do
    # Match only new installations. In the line for an upgrade, the old version in brackets comes
    # between the name and the parenthesis.
    if [[ $plan == *"Inst ${entry%:*} ("* ]]; then services+=("${entry#*:}"); fi
  done
  say "installing with apt: ${packages[*]}"
  without_services "${install[@]}" -qq "${packages[@]}" >/dev/null ||
    fail "the installation has failed. To see why, run: apt-get install ${packages[*]}"
  [[ ${#services[@]} -eq 0 ]] || say "these new services stay disabled, because a lab runs its own: ${services[*]}"
}
