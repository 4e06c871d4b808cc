#!/usr/bin/env bash
# install-conda.sh <folder> <what>: installs a large program from conda-forge, unless it is there.
# Only the tests and benchmarks that run the program call this (test/support/stock-program.ts).
set -euo pipefail
folder=$(realpath -m -- "$1")
case ${2:-} in
  argo-cd) packages=(argocd-cli=3.4.3 redis-server=8.8.0) ;;
  coredns) packages=(coredns=1.8.4) ;;
  kube-proxy) packages=(kubernetes-node=1.34.3) ;;
  opentofu) packages=(opentofu=1.11.5 terraform-provider-kubernetes=3.1.0 terraform-provider-helm=3.1.2) ;;
  python) packages=(python=3.13 python-kubernetes=35.0.0 ansible=13.4.0 jsonpatch=1.33) ;;
  traefik) packages=(traefik=3.7.1) ;;
  vault) packages=(vault=2.0.1) ;;
  *) echo "usage: $0 <folder> argo-cd|coredns|kube-proxy|opentofu|python|traefik|vault" >&2; exit 2 ;;
esac

# Test files run in parallel, so take a lock.
mkdir -p -- "$(dirname -- "$folder")"
exec 9>"$folder.lock"
flock 9

# Scripts name their interpreter by absolute path, so a folder that has moved is installed again.
stamp="$folder ${packages[*]}"
[[ -f $folder/packages && $(<"$folder/packages") == "$stamp" ]] && exit
if ! command -v micromamba >/dev/null; then
  echo "micromamba is missing: install it, to get ${packages[*]} from conda-forge" >&2
  exit 1
fi
echo "== installing from conda-forge: ${packages[*]}" >&2
rm -rf -- "$folder"
micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$folder" "${packages[@]}" >/dev/null
echo "$stamp" >"$folder/packages"
