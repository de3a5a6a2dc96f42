# shellcheck shell=bash
# `stardust package` and `stardust install`; sourced by the launcher after scripts/build.sh.
: "${root:?}" "${program:?}" "${java:?}"
# shellcheck source=/dev/null
source "$root/packaging/class-archives.sh"
class_lists=$program/archives

run_package() { # [deb|tar]
  local formats=(deb tar)
  case "$*" in
    "") ;;
    deb | tar) formats=("$1") ;;
    --help | -h)
      usage_developer
      return
      ;;
    *)
      echo "usage: ./stardust package [deb|tar]" >&2
      exit 2
      ;;
  esac
  if [ "${formats[0]}" = deb ] && ! command -v dpkg-deb >/dev/null; then
    echo "stardust: cannot build a Debian package without dpkg-deb. For the archive only, run './stardust package tar'." >&2
    exit 6
  fi
  build_for_package
  update_packages "$root/target/packages" "${formats[@]}"
}

# Writes only the packages that are missing or outdated, so that the parts of a soak share them.
update_packages() { # directory, formats...
  local format inputs outdated=()
  inputs=$(package_inputs)
  for format in "${@:2}"; do
    if stamp_matches "$1/.$format-inputs" "$inputs $(files_state "$1"/stardust*."$format"*)"; then
      echo "$1"/stardust*."$format"*
    else
      outdated+=("$format")
    fi
  done
  [ "${#outdated[@]}" -gt 0 ] || return 0
  write_packages "$1" "${outdated[@]}"
  for format in "${outdated[@]}"; do
    echo "$inputs $(files_state "$1"/stardust*."$format"*)" >"$1/.$format-inputs"
  done
}

# The build rewrites the file classpath, which therefore stands for all its other output.
package_inputs() {
  source_commit
  getconf GNU_LIBC_VERSION
  files_state "$program"/{classpath,ops-*.jar,lib} "$class_lists"/*.classes "$(jdk_bin)"/../{bin,jmods,lib} \
    "$root"/{LICENSE,README.md,CHANGELOG.md,docs,examples,packaging,scripts}
}

jdk_bin() { dirname "$(readlink -f "$(command -v "$java")")"; }

run_install() { # options of packaging/install
  # shellcheck source=/dev/null
  source "$root/packaging/install-options.sh"
  parse_install_options "$@"
  build_for_package
  assemble
  "$tree/install" "$@"
}

# A checkout works without class lists, so an earlier build may have succeeded without them.
build_for_package() {
  preflight_tools package
  build
  [ -z "$(missing_class_list)" ] || repeat_training_run
}

missing_class_list() {
  local kind
  for kind in cli node worker; do
    [ -s "$class_lists/$kind.classes" ] || { echo "$kind" && return; }
  done
}

write_packages() { # directory, formats...
  local format
  mkdir -p "$1"
  assemble
  for format in "${@:2}"; do "write_$format" "$1"; done
}

# Creates the directory that all formats contain. Sets work, version and tree.
assemble() {
  local digest
  umask 022
  mkdir -p "$root/target"
  work=$(mktemp -d "$root/target/package.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  version=$(<"$program/classes/dev/stardust/ops/setup/launch/version")
  tree=$work/stardust-$version
  install -D -t "$tree" "$root/packaging/install"
  install -D -t "$tree/bin" "$program/bin/stardust"
  install -D -t "$tree/libexec" "$root"/packaging/libexec/*
  install -D -m 644 -t "$tree" "$program/ops-$version.jar" "$root"/{LICENSE,README.md,CHANGELOG.md}
  install -D -m 644 -t "$tree/lib" "$program"/lib/*.jar
  install -D -m 644 -t "$tree/scripts" "$root"/scripts/{jvm.sh,cli.options} "$root"/packaging/{class-archives,install-options}.sh
  install -D -m 644 -t "$tree/systemd" "$root"/packaging/systemd/*
  cp -R "$root"/{docs,examples} "$tree"
  source_commit >"$tree/commit"
  add_runtime
  add_shared_files
  chmod -R u+w,a+rX,go-w "$tree"
  digest=$(cd "$tree" && find . -type f -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum)
  echo "$version-${digest:0:12}" >"$tree/build-id"
  add_class_archives
}

# The checkout's own archives match only the JDK that created them.
add_class_archives() {
  local java=$tree/runtime/bin/java kind jars dumps=() dump
  kind=$(missing_class_list)
  if [ -n "$kind" ]; then
    echo "stardust: cannot package: the build recorded no $kind classes. Fix the error in $program/rehearsal.log, and try again." >&2
    exit 6
  fi
  echo "stardust: creating the Java class archives" >&2
  mkdir "$tree/archives"
  reset_jar_times "$tree"
  jars=$(program=$(padded_path "$tree") class_path)
  for kind in cli node worker; do
    dump_static_archive "$class_lists/$kind.classes" "$jars" "$tree/archives/$kind.jsa" >>"$work/dump.log" 2>&1 &
    dumps+=($!)
  done
  for dump in "${dumps[@]}"; do
    wait "$dump" || {
      wait
      tail "$work/dump.log" >&2
      echo "stardust: cannot create the Java class archives" >&2
      exit 1
    }
  done
}

add_runtime() {
  local jlink modules
  jlink=$(jdk_bin)/jlink
  modules=$(awk '/^j/ { print $1 }' "$root/packaging/modules.txt" | paste -sd,)
  "$jlink" -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --add-modules "$modules" --no-header-files --no-man-pages \
    --strip-native-debug-symbols=exclude-debuginfo-files --output "$tree/runtime"
  strip --strip-unneeded "$tree"/runtime/{bin/*,lib/*.so,lib/*/*.so,lib/jspawnhelper,lib/jexec}
  # Without this file, Stardust trusts the CAs of the host that it runs on.
  rm -f "$tree/runtime/lib/security/cacerts"
}

add_shared_files() {
  local share=$tree/share run=("$tree/runtime/bin/java" "@$tree/scripts/cli.options" -cp "$(class_path)")
  mkdir -p "$share"/{man/man1,bash-completion/completions}
  "${run[@]}" dev.stardust.ops.cli.root.ManPages "$share/man/man1"
  gzip -9n "$share"/man/man1/*
  "${run[@]}" dev.stardust.ops.cli.Main generate-completion | sed '1{/^#!/d}' >"$share/bash-completion/completions/stardust"
  install -D -m 644 -t "$share/stardust" "$program"/stardust-client.{jar,pom}
  install -D -m 644 -t "$share/stardust/monitoring" "$root"/examples/monitoring/{alerts.yml,dashboard.json,prometheus.yml}
  install -D -m 644 -t "$share/stardust/guest-library" "$root"/vm-actor/src/agent/library/*.[ch]
}

write_tar() { # directory
  local name=stardust-$version-linux-x86_64.tar.gz
  tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner -czf "$work/$name" "${tree##*/}"
  rm -f "$1"/stardust-*.tar.gz
  mv "$work/$name" "$1"
  echo "$1/$name"
}

write_deb() { # directory
  local deb=$work/deb maintainer="Stardust maintainers <maintainers@stardust.example>" time release libc
  local home=$deb/usr/lib/stardust/package doc=$deb/usr/share/doc/stardust
  # The commit's time makes apt treat a later commit as an upgrade.
  time=$(git -C "$root" log -1 --format=%ct 2>/dev/null) || time=$(date +%s)
  release=${version//-/\~}+$(date -ud "@$time" +%Y%m%d%H%M%S).$(tr - . <"$tree/commit")
  libc=$(getconf GNU_LIBC_VERSION)

  mkdir -p "$deb"/{usr/bin,usr/lib/stardust,etc/stardust,lib/systemd}
  cp -al "$tree" "$home"
  relocate_archives "$home" "/usr/lib/stardust/versions/$(<"$tree/build-id")"
  rm "$home"/{install,scripts/install-options.sh,LICENSE}
  ln -s ../lib/stardust/current/bin/stardust "$deb/usr/bin/stardust"
  mv "$home/share" "$deb/usr"
  mv "$home/systemd/stardust.env" "$deb/etc/stardust"
  mv "$home/systemd" "$deb/lib/systemd/system"
  install -D -m 644 -t "$doc" "$root/packaging/debian/copyright"
  mv "$home"/{docs,examples,README.md,CHANGELOG.md} "$doc"
  install -D -m 644 -t "$home/examples" "$doc"/examples/*.yaml # `stardust demo` reads them.
  install -D -m 644 "$root/packaging/debian/lintian-overrides" "$deb/usr/share/lintian/overrides/stardust"
  printf 'stardust (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
    "$release" "$maintainer" "$(date -uRd "@$time")" | gzip -9n >"$doc/changelog.gz"

  install -D -t "$deb/DEBIAN" "$root"/packaging/debian/{postinst,prerm,postrm}
  install -m 644 -t "$deb/DEBIAN" "$root/packaging/debian/conffiles"
  (cd "$deb" && find lib usr -type f -exec md5sum {} +) >"$deb/DEBIAN/md5sums"
  sed "s/@VERSION@/$release/; s/@MAINTAINER@/$maintainer/; s/@LIBC@/${libc#* }/; s/@SIZE@/$(du -sk "$deb" | cut -f1)/" \
    "$root/packaging/debian/control" >"$deb/DEBIAN/control"
  # gzip, because the default, xz, takes minutes.
  dpkg-deb --root-owner-group -Zgzip -z6 --build "$deb" "$work" >/dev/null
  rm -f "$1"/stardust_*.deb
  mv "$work"/*.deb "$1"
  echo "$1"/stardust_*.deb
}
