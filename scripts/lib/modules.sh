# Installs the npm modules and runs the pinned Node.js; sourced by install.sh.
# It also runs on macOS, which has bash 3.2 and the BSD tools.

has_current_modules() {
  [[ -x $root/node_modules/.bin/node && ! $root/package-lock.json -nt $root/node_modules/.package-lock.json ]]
}

# Exits with advice if `npm ci` is needed and the machine's Node.js cannot run it. Changes nothing.
# Once the modules are installed, they include the pinned Node.js, so the machine's own is not
# checked.
require_node() {
  if has_current_modules; then return; fi
  local version problem pattern='^v([0-9]+)\.'
  if ! version=$(node --version 2>/dev/null) || [[ ! $version =~ $pattern ]]; then problem='there is no node on the PATH'
  elif ((BASH_REMATCH[1] < 20)); then problem="$(command -v node) is $version"
  elif ! command -v npm >/dev/null; then problem='there is no npm on the PATH'
  else return 0
  fi
  say "Skein needs Node.js 20 or newer with npm, but $problem. Install it from https://nodejs.org/en/download"
  if [[ -n ${SUDO_USER:-} ]]; then
    say "sudo hides a Node.js that $SUDO_USER installed with nvm or a similar tool. If you have one, run 'npm ci' in $root without sudo, and then repeat this command."
  fi
  exit 1
}

is_root_in_users_checkout() { [[ $EUID == 0 && ! -O $root ]]; }

# If root has generated files in a user's checkout, makes that user their owner. Otherwise the
# user's next `npm ci` or `npm test` could not replace them.
return_generated_files() {
  is_root_in_users_checkout || return 0
  local owner folder
  owner=$(ls -ldn "$root/." | awk '{ print $3 ":" $4 }')
  for folder in node_modules dist packages .tap; do
    [[ -d $root/$folder ]] || continue
    find "$root/$folder" -xdev -user 0 -exec chown -h "$owner" {} + || say "some files in $root/$folder still belong to root"
  done
}

run_npm_ci() {
  say 'npm ci'
  # With `sudo -E`, and on macOS, HOME is still the user's, so npm would leave root-owned files in
  # that user's cache.
  if [[ $EUID == 0 && ! -O ${HOME:-/} ]]; then export npm_config_cache=~root/.npm; fi
  (cd "$root" && SKEIN_SKIP_BUILD=1 npm ci --no-audit --no-fund --loglevel=error 9<&-)
  touch "$root/node_modules/.package-lock.json"
}

install_modules() {
  require_node
  export NODE_COMPILE_CACHE="$root/node_modules/.cache/compile"
  (
    trap return_generated_files EXIT
    # Two runs of `npm ci` in one checkout break each other. macOS has no flock, so nothing prevents that there.
    if command -v flock >/dev/null; then flock 9; fi
    has_current_modules || NODE_COMPILE_CACHE= run_npm_ci
    # Warm the compile cache if it has no folder for this user yet. warm.ts loads the code of a
    # Skein node, which needs Linux.
    if [[ $(uname -s) == Linux ]] && ! ls -d "$NODE_COMPILE_CACHE"/*-"$EUID" >/dev/null 2>&1; then
      "$root/node_modules/.bin/node" "$root/scripts/lib/warm.ts"
    fi
  ) 9<"$root"
}

# Runs a TypeScript file with the pinned Node runtime, and exits with its code.
run_node() {
  local node="$root/node_modules/.bin/node" child code=0
  export PATH="$root/node_modules/.bin:$PATH"
  is_root_in_users_checkout || exec "$node" "$@"
  # Do not `exec`, because this shell must fix the owner of generated files afterwards. Node runs in
  # the background, because only then can the shell forward signals to it.
  "$node" "$@" <&0 &
  child=$!
  trap 'kill -TERM $child' TERM HUP
  # The terminal sends Ctrl-C to Node too.
  trap '' INT
  # A trapped signal makes `wait` return before Node has exited, so wait in a loop.
  while kill -0 $child 2>/dev/null; do wait $child || true; done
  wait $child || code=$?
  return_generated_files
  exit $code
}
