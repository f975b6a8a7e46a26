# shellcheck shell=bash disable=SC2034,SC2016
# The system packages that Kahuna needs, under Debian's names, and the function that installs them. ./dev reads this file.
# An entry is a regular expression, since some names differ between the releases of Debian and Ubuntu.

tool_packages=('g\+\+' cmake ninja-build ccache mold pkgconf git flatbuffers-compiler protobuf-compiler esbuild 'node-chart\.js'
  libcli11-dev libprotozero-dev python3 valgrind)
library_packages=('libboost-context1\.(8[1-9]|9[0-9])-dev' librocksdb-dev libflatbuffers-dev libgtest-dev libgmock-dev
  librapidcheck-dev libbenchmark-dev liburing-dev libfmt-dev libtomlplusplus-dev libxxhash-dev libisal-dev libssl-dev
  libnghttp2-dev libedit-dev libsystemd-dev libmimalloc-dev 'liblua5\.1-0-dev' libzstd-dev zlib1g-dev
  libexpat1-dev liblzf-dev libcrypt-dev 'libcurl4-(openssl|gnutls)-dev')
clang_packages=(clang-19 libclang-rt-19-dev lld-19 llvm-19)
format_packages=(clang-format-22 python3 python3-pip npm)  # tests/lint says why this release
lint_packages=("${format_packages[@]}" clang-tidy-22 shellcheck)
# Each test names its own packages in tests/CMakeLists.txt.
bundled_packages=('libcurl4(t64)?')  # the archive holds it, although the program does not link it
packaging_packages=(dpkg-dev file python3 python3-pip python3-setuptools python3-wheel patchelf openssl "${bundled_packages[@]}")
platform_packages=(debootstrap debian-archive-keyring python3-yaml curl openssl iproute2 procps)
# For the packages in clients/ and the clients of Redis. Debian's toolchains are too old: see tests/harness/toolchains.py.
client_packages=(python3 redis-tools python3-pip npm default-jdk-headless maven)
# These programs often come from other sources, which conflict with Debian's packages.
declare -A program_of=([npm]=npm [default-jdk-headless]=javac [maven]=mvn)

say() { printf '\033[1m%s\033[0m\n' "$*" >&2; }

# Entries as people read them.
readable() { sed -E 's/1\\\.\(8[^ ]*\)-dev/-dev (1.81 or later)/; s/\\//g' <<<"$*"; }

# need ENTRY…: installs those that are missing, and needs root or sudo only then. It names those that it cannot install
# and goes on, since they may be there under other names. With FOREIGN=arm64 it installs the packages of that architecture.
need() {
  if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    say "this system has no apt, so install the equivalents of these Debian packages yourself: $(readable "$@")"
    return
  fi
  local installed entry missing=()
  installed=$(dpkg-query -W -f='${db:Status-Status} ${Architecture} ${Package}\n' | sed -En "s/^installed ${FOREIGN:-[^ ]+} //p")
  for entry in "$@"; do
    grep -Eqx "$entry" <<<"$installed" || command -v "${program_of[$entry]:-}" >/dev/null || missing+=("$entry")
  done
  [ ${#missing[@]} -gt 0 ] || return 0

  local as=() chosen=() unknown=() updated=no
  [ "$(id -u)" = 0 ] || as=(sudo)
  can_install() { [ ${#as[@]} -eq 0 ] || command -v sudo >/dev/null; }
  update() {
    [ $updated = no ] && can_install || return 0
    updated=yes
    "${as[@]}" apt-get update -qq || say "apt-get update has failed; the lists of packages may be outdated"
  }
  choose() {
    local known name
    known=$(apt-cache pkgnames | sort -V)
    chosen=() unknown=()
    for entry in "${missing[@]}"; do
      if name=$(grep -Exm1 "$entry" <<<"$known"); then chosen+=("$name${FOREIGN:+:$FOREIGN}"); else unknown+=("$entry"); fi
    done
  }
  # A package that this release lacks must not cost a password at every run.
  choose
  if [ ${#as[@]} -eq 0 ] || [ ${#chosen[@]} -gt 0 ] || [ -z "$(apt-get indextargets --format '$(FILENAME)' 'Identifier: Packages')" ]; then
    can_install || { echo "dev: please run this as root, or install first: $(readable "${chosen[@]}" "${unknown[@]}")" >&2; exit 2; }
    update
    choose
  fi
  [ ${#unknown[@]} -eq 0 ] || say "apt has no package for: $(readable "${unknown[@]}"). What needs them will fail or be left out"
  [ ${#chosen[@]} -gt 0 ] || return 0
  say "installing with apt: ${chosen[*]}"
  "${as[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${chosen[@]}" >/dev/null
}

# A compiler takes up to 1.5 GiB, so a machine with little memory runs fewer of them than it has processors.
compile_jobs() {
  awk -v processors="$(nproc)" '/^MemTotal:/ { n = int($2 / 1500000); print (n < 1 ? 1 : n < processors ? n : processors) }' /proc/meminfo
}
