# shellcheck shell=bash
# Installs what the extended and nightly tiers need. Debian packages are installed system-wide, and
# everything else under target/. Every function is idempotent. Sourced by scripts/test.

: "${target:?the target directory of Cargo}"
venv="$target/python"
servers="$target/servers"
linters="$target/linters"
lychee="$target/lychee"
go_verifier="$target/go-verifier"
# Unlike pyenv's, Debian's Python is built with profile-guided optimization. Schemathesis spends
# minutes in it.
python=/usr/bin/python3

# Installs the Debian packages for any missing commands. `venv` means Python's venv module.
need() {
  local program missing=()
  for program in "$@"; do
    case "$program" in
      venv) "$python" -c 'import ensurepip, venv' 2>/dev/null || missing+=(python3-venv) ;;
      iproute2) command -v ip >/dev/null || missing+=(iproute2) ;;
      *) command -v "$program" >/dev/null || missing+=("$program") ;;
    esac
  done
  ((${#missing[@]})) || return 0
  if [[ "$(id -u)" -ne 0 ]] || ! command -v apt-get >/dev/null; then
    fail "install these first: ${missing[*]}" 69
  fi
  echo "Installing Debian packages: ${missing[*]}"
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
}

# Debian's Node.js is too old, so this installs nothing.
need_node() {
  node --eval 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null ||
    fail "install Node.js 26 or newer first: https://nodejs.org" 69
}

# Installs conda-forge packages into the new directory $1.
from_conda_forge() {
  local prefix="$1"
  shift
  echo "Installing $* into $prefix"
  rm -rf "$prefix"
  micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$@"
}

# Also installs a wheel built from the current SDK source.
install_python_packages() {
  echo "Installing Python packages into $venv"
  PYTHON="$python" scripts/sdk python "$venv" --exact --compile-bytecode --requirement tests/e2e/requirements.txt \
    --requirement sdk/python/tests/requirements.txt
}

# Unpacks servers that the tests run, without installing them: their Debian packages would start services.
unpack_servers() {
  if [[ -x "$servers/usr/bin/promtool" && -x "$servers/usr/sbin/nginx" && -x "$servers/usr/bin/caddy" &&
    -x "$servers/usr/bin/tinyproxy" && -x "$servers/usr/bin/bwrap" ]]; then
    return
  fi
  echo "Unpacking Prometheus, nginx, Caddy, Tinyproxy and bubblewrap into $servers"
  mkdir -p "$servers"
  apt-cache show caddy >/dev/null 2>&1 || apt-get update -qq
  (cd "$servers" && apt-get download -qq prometheus nginx caddy tinyproxy-bin bubblewrap && for package in *.deb; do dpkg -x "$package" .; done && rm ./*.deb)
}

# Builds tests/tools/interop/verifiers/main.go with Debian's Go and its golang.org/x/mod, which are only unpacked for that.
build_go_verifier() {
  local unpacked compiler
  [[ ! "$go_verifier" -nt tests/tools/interop/verifiers/main.go ]] || return 0
  echo "Building $go_verifier"
  unpacked="$(mktemp -d)"
  apt-cache show golang-go >/dev/null 2>&1 || apt-get update -qq
  compiler="$(apt-cache depends golang-go | grep -o 'golang-[0-9][0-9.]*' | sed -n 1p)"
  (cd "$unpacked" && apt-get download -qq "$compiler"-{go,src} golang-golang-x-mod-dev && for package in *.deb; do dpkg -x "$package" .; done)
  GOROOT="$unpacked/usr/lib/go${compiler#golang}" GOPATH="$unpacked/usr/share/gocode" GOCACHE="$unpacked/cache" GO111MODULE=off \
    "$unpacked/usr/lib/go${compiler#golang}/bin/go" build -o "$go_verifier" tests/tools/interop/verifiers/main.go
  rm -rf "$unpacked"
}

# Debian has no Traefik, but conda-forge does.
install_traefik() {
  if [[ -x "$servers/traefik/bin/traefik" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    # renovate: datasource=conda depName=conda-forge/traefik
    from_conda_forge "$servers/traefik" traefik=3.7.1
  else
    skip "the tests with Traefik: install micromamba, or put the program at $servers/traefik/bin/traefik"
  fi
}

# SeaweedFS is the S3 server for the archive. Debian has none.
install_seaweedfs() {
  if [[ -x "$servers/seaweedfs/bin/weed" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    # renovate: datasource=conda depName=conda-forge/seaweedfs
    from_conda_forge "$servers/seaweedfs" seaweedfs=4.18
  else
    skip "the tests with S3: install micromamba, or put SeaweedFS at $servers/seaweedfs/bin/weed"
  fi
}

# Vault accepts our tokens, and is a real HTTP upstream for the gateway. Debian has none.
install_vault() {
  if [[ -x "$servers/vault/bin/vault" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    # renovate: datasource=conda depName=conda-forge/vault
    from_conda_forge "$servers/vault" vault=2.0.1
  else
    skip "the tests with Vault: install micromamba, or put the program at $servers/vault/bin/vault"
  fi
}

# The database behind MongoDB's MCP server. Debian has none.
install_mongodb() {
  if [[ -x "$servers/mongodb/bin/mongod" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    # renovate: datasource=conda depName=conda-forge/mongodb
    from_conda_forge "$servers/mongodb" mongodb=8.3.7
  else
    skip "the tests with MongoDB: install micromamba, or put the program at $servers/mongodb/bin/mongod"
  fi
}

# A real forge for the gateway's git upstreams. Debian has none.
install_gitea() {
  if [[ -x "$servers/gitea/bin/gitea" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    # renovate: datasource=conda depName=conda-forge/gitea
    from_conda_forge "$servers/gitea" gitea=1.25.5
  else
    skip "the tests with Gitea: install micromamba, or put the program at $servers/gitea/bin/gitea"
  fi
}

# Helm and a Kubernetes control plane, for the chart's tests. Debian has neither.
install_kubernetes() {
  # renovate: datasource=conda depName=conda-forge/kubernetes-helm
  local helm=4.2.0
  # renovate: datasource=conda depName=conda-forge/kubernetes-server
  local kubernetes=1.34.3
  # renovate: datasource=conda depName=conda-forge/etcd
  local etcd=3.4.16
  if [[ -x "$servers/kubernetes/bin/kube-apiserver" ]]; then
    return
  elif command -v micromamba >/dev/null; then
    from_conda_forge "$servers/kubernetes" "kubernetes-helm=$helm" kubernetes-{server,client}"=$kubernetes" "etcd=$etcd"
  else
    skip "the tests of the Helm chart: install micromamba"
  fi
}

# Installs the packages that directory $1 locks into directory $2.
install_node_packages() {
  local source="$1" prefix="$2" stamp
  stamp="$(cat "$source"/package*.json | sha256sum | cut -d' ' -f1)"
  if [[ "$(cat "$prefix/stamp" 2>/dev/null)" == "$stamp" ]]; then
    return
  fi
  echo "Installing Node.js packages into $prefix"
  mkdir -p "$prefix"
  cp "$source"/package*.json "$prefix"
  npm --prefix "$prefix" ci --ignore-scripts --no-audit --no-fund --loglevel=error
  echo "$stamp" >"$prefix/stamp"
}

# Installs and builds what the Python tests need besides AuthRAI.
prepare_python_tests() {
  local modules="$target/js/node_modules"
  install_python_packages
  unpack_servers
  install_traefik
  install_seaweedfs
  install_node_packages tests/tools/interop/js "$target/js"
  scripts/sdk node "$target/js"

  # These packages' install scripts would have put their native binaries on the path.
  ln -sfr "$modules/@anthropic-ai/claude-code-linux-$(node --print process.arch)/claude" "$modules/.bin"
  ln -sfr "$modules"/@cloudflare/workerd-linux-*/bin/workerd "$modules/.bin"
}

# Installs the clients and MCP servers for the gateway's differential tests.
install_nightly_packages() {
  PYTHON="$python" scripts/sdk python "$venv" --requirement tests/e2e/requirements-nightly.txt
  install_node_packages tests/tools/interop/js/nightly "$target/js-nightly"
}

# Many clients still use version 1 of the MCP Python SDK, which cannot share an environment with version 2.
install_mcp_1() {
  PYTHON="$python" scripts/sdk python "$target/mcp-1" mcp==1.30.0
}

build_rmcp_client() {
  cargo build --quiet --locked --manifest-path tests/tools/interop/rmcp/Cargo.toml --target-dir "$target/rmcp"
}

# Puts cargo-deny on the path. Without micromamba, it is compiled, which takes minutes.
install_cargo_deny() {
  # renovate: datasource=conda depName=conda-forge/cargo-deny
  local version=0.19.0 tools="$target/cargo-deny"
  PATH="$tools/bin:$PATH"
  if [[ "$(cargo-deny --version 2>/dev/null)" == "cargo-deny $version" ]]; then
    return
  fi
  if ! { command -v micromamba >/dev/null && from_conda_forge "$tools" "cargo-deny=$version"; }; then
    rm -rf "$tools"
    cargo install --quiet --locked --debug --root "$tools" --target-dir "$tools/build" "cargo-deny@$version"
    rm -rf "$tools/build"
  fi
}

# Installs Ruff, mypy, Biome, tsc, and with micromamba also ShellCheck and actionlint, as $linters/bin/NAME.
install_linters() {
  # renovate: datasource=pypi depName=ruff
  local ruff=0.17.9
  # renovate: datasource=pypi depName=mypy
  local mypy=2.5.0
  # renovate: datasource=npm depName=@biomejs/biome
  local biome=2.6.13
  # renovate: datasource=npm depName=typescript
  local typescript=7.1.2
  # renovate: datasource=npm depName=@types/node
  local node_types=26.6.13
  # renovate: datasource=conda depName=conda-forge/shellcheck
  local shellcheck=0.11.0
  # renovate: datasource=conda depName=conda-forge/actionlint
  local actionlint=1.7.12
  local stamp="$ruff $mypy $biome $typescript $node_types $shellcheck $actionlint"
  if [[ "$(cat "$linters/stamp" 2>/dev/null)" != "$stamp" ]]; then
    echo "Installing Ruff, mypy, Biome and tsc into $linters"
    rm -rf "$linters"
    "$python" -m venv "$linters"
    "$linters/bin/pip" install --quiet --disable-pip-version-check --no-compile "ruff==$ruff" "mypy==$mypy"
    npm install --ignore-scripts --global --prefix "$linters" --no-audit --no-fund --loglevel=error \
      "@biomejs/biome@$biome" "typescript@$typescript" "@types/node@$node_types"
    echo "$stamp" >"$linters/stamp"
  fi
  # tsc finds the types of Node.js and of the site's libraries relative to this file.
  echo "{\"extends\": \"$PWD/tests/tools/tsconfig.json\"}" >"$linters/tsconfig.json"
  install_node_packages site "$linters/site"
  if [[ ! -x "$linters/bin/actionlint" ]] && command -v micromamba >/dev/null; then
    from_conda_forge "$linters/conda" "shellcheck=$shellcheck" "actionlint=$actionlint"
    ln -sf "$linters"/conda/bin/{shellcheck,actionlint} "$linters/bin"
  fi
}

# With micromamba, installs the link checker as $lychee/bin/lychee.
install_lychee() {
  # renovate: datasource=conda depName=conda-forge/lychee
  local version=0.23.0
  if [[ "$(cat "$lychee/stamp" 2>/dev/null)" != "$version" ]] && command -v micromamba >/dev/null; then
    from_conda_forge "$lychee" "lychee=$version"
    echo "$version" >"$lychee/stamp"
  fi
}

# Without a Docker engine, buildah runs the containers, and Compose only renders its file. Debian's Compose is too old.
install_image_tools() {
  need lintian openssl python3
  ! docker info >/dev/null 2>&1 || return 0
  need_node
  need buildah debootstrap iproute2
  if [[ ! -x "$target/compose/bin/docker-compose" ]]; then
    command -v micromamba >/dev/null || fail "start a Docker engine, or install micromamba" 69
    # renovate: datasource=conda depName=conda-forge/docker-compose
    from_conda_forge "$target/compose" docker-compose=5.5.1
  fi
  PATH="$target/compose/bin:$PATH"
}
