#!/bin/sh
# Installs Skein with apt or dnf, which verify the package against the key below. Optionally creates
# or joins a cluster.
# The braces make the shell read the whole script before it runs any of it, so a truncated download
# does nothing.
{
set -eu
umask 022
export LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH="$PATH:/usr/sbin:/usr/bin:/sbin:/bin"

URL='@URL@'
KEY='@KEY@'
USAGE='Usage: install.sh [--version <version>] [up [<flags>] | join [--token-file <path>] [<flags>]]

  --version     the release to install; default: the latest. An installed Skein is never changed.
  up            found a cluster, as "skein up --service <flags>" does
  join          join one, as "skein join --service <flags>" does. The token comes from --token-file,
                or else from the variable SKEIN_TOKEN, or else from the terminal.'
LOCK_SECONDS_MAX=600

say() { echo "skein: $*" >&2; }
fail() { say "$@"; exit 1; }

# put <file> <text>: replaces a file atomically. The temporary file ends in .bak, because apt and
# dnf ignore such files.
put() {
  mkdir -p "${1%/*}"
  printf '%s\n' "$2" >"$1.bak" && sync --data "$1.bak" && mv "$1.bak" "$1"
}

# trust <file> <text>: like put, but saves the old file so that `distrust` can restore it.
trust() {
  if [ -e "$1" ]; then cp "$1" "$former/${1##*/}"; fi
  put "$1" "$2"
}

# distrust <files...>: undoes `trust` and exits. If a repository that cannot be verified stayed
# configured, every later update on this machine would fail.
distrust() {
  for file; do
    if [ -e "$former/${file##*/}" ]; then put "$file" "$(cat "$former/${file##*/}")"; else rm -f "$file"; fi
  done
  fail "the repository at $URL cannot be reached, or is not signed by this script's key; nothing was installed"
}

# On a machine's first boot, the system's own update may hold apt's lock. `apt-get update` does not
# wait for that lock, so this function retries.
apt_update() {
  waited=0
  until said=$(apt-get --quiet update "$@" 2>&1); do
    case $said in *'Could not get lock'*) [ $((waited += 2)) -gt $LOCK_SECONDS_MAX ] || { sleep 2; continue; } ;; esac
    echo "$said" >&2
    return 1
  done
}

apt_install() { apt-get --quiet --yes --no-remove -o DPkg::Lock::Timeout=$LOCK_SECONDS_MAX install "$@"; }
is_deb_installed() { [ "$(dpkg-query --show --showformat='${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }

install_with_apt() {
  keyring=/etc/apt/keyrings/skein.asc sources=/etc/apt/sources.list.d/skein.sources
  trust $keyring "$KEY"
  trust $sources "Types: deb
URIs: $URL
Suites: skein
Components: main
Signed-By: $keyring"
  # Remove partial downloads. Otherwise apt would resume an index that it rejected earlier.
  rm -f /var/lib/apt/lists/partial/*_dists_skein_*
  apt_update --error-on=any --no-list-cleanup -o Dir::Etc::SourceList=$sources -o Dir::Etc::SourceParts=- ||
    distrust $sources $keyring
  # Finish any installation that an interrupted run left incomplete.
  if [ -n "$(dpkg --audit; ls /var/lib/dpkg/updates)" ]; then
    dpkg --configure --pending || :
    apt_install --fix-broken || :
  fi
  if is_deb_installed skein; then return; fi
  apt_update || say 'not all repositories could be read; going on with the lists that apt has'
  # wireguard-tools recommends the distribution's kernel, which a single-board computer may be
  # unable to boot. So install it first, without its recommendations.
  is_deb_installed wireguard-tools || apt_install --no-install-recommends wireguard-tools || :
  if [ -n "$version" ]; then apt_install "skein=$version"; else apt_install skein/skein; fi ||
    fail 'apt could not install the package'
}

install_with_dnf() {
  keyring=/etc/pki/rpm-gpg/RPM-GPG-KEY-skein sources=/etc/yum.repos.d/skein.repo
  trust $keyring "$KEY"
  trust $sources "[skein]
name=Skein
baseurl=$URL
gpgcheck=1
repo_gpgcheck=1
gpgkey=file://$keyring
includepkgs=skein
priority=1
skip_if_unavailable=1"
  set -- dnf --assumeyes --setopt=skein.skip_if_unavailable=0
  "$@" --repo=skein --refresh makecache || distrust $sources $keyring
  if rpm --quiet --query skein; then
    # The package's post-install script creates this folder. If the folder is missing, an earlier
    # run was interrupted before that script.
    [ -d /var/cache/skein ] || "$@" reinstall skein
    return
  fi
  "$@" install "skein${version:+-$(echo "$version" | tr - '~')}" ||
    fail "dnf could not install the package. RHEL needs release 9.7 or later, and Docker's own repository for docker-ce or containerd.io"
}

# Only shell builtins get the token as an argument, so it never appears in a process list.
read_token() {
  if [ -n "$token_file" ]; then
    [ -r "$token_file" ] || fail "--token-file: cannot read $token_file"
    read -r token <"$token_file" || :
  elif [ -z "$token" ] && (: </dev/tty) 2>/dev/null; then
    trap 'stty echo </dev/tty; exit 130' INT
    stty -echo </dev/tty
    printf 'Join token: ' >/dev/tty
    read -r token </dev/tty || :
    stty echo </dev/tty
    trap - INT
    echo >/dev/tty
  fi
  [ -n "$token" ] || fail 'join needs a token, in the file of --token-file or in SKEIN_TOKEN; "skein token create" on a member prints one'
}

main() {
  unset token
  token=${SKEIN_TOKEN-} version='' action='' token_file=''
  unset SKEIN_TOKEN
  while [ $# -gt 0 ] && [ -z "$action" ]; do
    case $1 in
      --version) [ $# -gt 1 ] || fail '--version needs a value'; version=$2; shift ;;
      --version=*) version=${1#*=} ;;
      up | join) action=$1 ;;
      -h | --help) echo "$USAGE"; return ;;
      # The message does not repeat the argument, because the argument may be a token.
      *) fail "unknown argument. $USAGE" ;;
    esac
    shift
  done
  case $version in *[!0-9A-Za-z.+-]*) fail '--version takes a version such as 1.2.3' ;; esac
  if [ "$action" = join ]; then
    case ${1--} in -*) ;; *) fail 'every user can read a token that is an argument; give it with --token-file or in SKEIN_TOKEN' ;; esac
    left=$#
    while [ $((left -= 1)) -ge 0 ]; do
      case $1 in
        --token-file) [ $((left -= 1)) -ge 0 ] || fail '--token-file needs a path'; token_file=$2; shift ;;
        --token-file=*) token_file=${1#*=} ;;
        *) set -- "$@" "$1" ;;
      esac
      shift
    done
  elif [ -n "$token" ]; then
    fail 'SKEIN_TOKEN is set, but only "join" uses it'
  fi
  [ "$(id -u)" = 0 ] || fail 'run this as root, as with: curl ... | sudo sh'
  case $(uname -m) in x86_64 | aarch64) ;; *) fail "there are packages for x86_64 and aarch64, and this is $(uname -m)" ;; esac
  [ -z "$action" ] || [ -d /run/systemd/system ] || fail "\"$action\" needs systemd, which does not run here"
  if [ "$action" = join ]; then read_token; fi

  former=$(mktemp -d)
  trap 'rm -rf "$former"' EXIT
  if [ -e /etc/debian_version ]; then
    install_with_apt
  elif command -v dnf >/dev/null; then
    install_with_dnf
  else
    fail "this system has neither apt nor dnf; take the npm package from $URL/releases/"
  fi
  installed=$(/usr/bin/skein --version)
  [ "${version:-$installed}" = "$installed" ] || fail "version $installed is installed already; \"skein upgrade\" changes that"
  say "version $installed is installed"

  case $action in
    up) /usr/bin/skein up --service "$@" ;;
    join) SKEIN_TOKEN=$token /usr/bin/skein join --service "$@" ;;
  esac
}

main "$@" </dev/null
}
