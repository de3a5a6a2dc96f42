#!/usr/bin/env bash
# Prints one line with the progress of a whole test run. It weighs each finished class by its time in scripts/test-times.txt.
# Arguments: the project's directory, and the seconds since the first test started.
set -euo pipefail
cd "$1"

{ grep -rh --include='*.txt' '^Tests run: ' ./*/target/surefire-reports 2>/dev/null || true; } |
  awk -v elapsed="$2" '
    FILENAME == ARGV[1] { usual["dev.stardust." $2] = $1; total += $1; next }
    { done += usual[$NF]; tests += $3; failed += $5 + $7 }
    END {
      printf "stardust: %d%% done after %d min; %d tests have run, %d failed", 100 * done / total, elapsed / 60, tests, failed
      if (done >= total / 5) printf "; about %d min left", elapsed * (total - done) / done / 60 + 1
      print ""
    }' scripts/test-times.txt -
