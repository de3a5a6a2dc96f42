#!/usr/bin/env bash
# Checks the sources and changes none: shellcheck on shell scripts, Spotless and Error Prone on all Java, Biome and tsc on
# the dashboard and on the suite for Testcontainers for Node.
set -euo pipefail
cd "$(dirname "$0")/.."

# Every shell script, by its extension or its first line, except those in scripts/lint-exempt.txt.
shell_scripts() {
  local file
  find . \( -name target -o -name .git \) -prune -o -type f \( -name '*.sh' -o ! -name '*.*' \) -printf '%P\n' |
    grep -vxFf scripts/lint-exempt.txt |
    while IFS= read -r file; do
      if [[ $file == *.sh ]] || head -n 1 "$file" | grep -qaE '^#!.*[/ ](ba|da)?sh( |$)'; then echo "$file"; fi
    done
}

failed=()
shell_scripts | xargs -d '\n' shellcheck || failed+=(shellcheck)
mvn -B -q spotless:check || failed+=("Spotless (run './stardust check' to format the code)")
scripts/error-prone.sh || failed+=("Error Prone")
ops/src/dashboard/lint.sh "$(<ops/target/classpath)" || failed+=("Biome or tsc")
chaos-tests/src/test/node/lint.sh || failed+=("Biome or tsc in chaos-tests")

if [ "${#failed[@]}" -gt 0 ]; then
  printf 'stardust: the lint failed: %s\n' "${failed[@]}" >&2
  exit 1
fi
echo "stardust: the lint passed: shellcheck, Spotless, Error Prone, Biome, tsc"
