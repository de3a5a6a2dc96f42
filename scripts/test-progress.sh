#!/usr/bin/env bash
# Prints one line with the progress of a whole test run. It weighs each finished class by its time in scripts/test-times.txt.
# Before that line, it prints each test that has failed since the previous call, so that a run which is cut off shows them.
# Arguments: the project's directory, and the seconds since the first test started.
set -euo pipefail
cd "$1"
readonly REPORTED=target/test-logs/reported-failures.txt
mkdir -p "${REPORTED%/*}"
touch "$REPORTED"

# A report has the totals of its class, and for each failure a heading, the exception with its message, and a stack trace.
{ grep -rh -a -A2 --include='*.txt' -E '^Tests run: |<<< (FAILURE|ERROR)!$' ./*/target/surefire-reports 2>/dev/null || true; } |
  awk -v elapsed="$2" -v max_names=3 -v max_message=300 '
    function report() {
      if (test != "" && !(test in reported)) {
        print "stardust: failed: " test ": " substr(message, 1, max_message)
        print test >>ARGV[2]
      }
      test = ""
    }
    FILENAME == ARGV[1] { usual["dev.stardust." $2] = $1; total += $1; next }
    FILENAME == ARGV[2] { reported[$0]; next }
    /^Tests run: / { report(); done += usual[$NF]; tests += $3; failed += $5 + $7; next }
    / -- Time elapsed: .* <<< (FAILURE|ERROR)!$/ {
      report()
      test = $0
      sub(/ -- Time elapsed: .*/, "", test)
      sub(/^([a-z0-9]+\.)+/, "", test)
      message = ""
      if (++named <= max_names) names = names (named > 1 ? ", " : "") test
      next
    }
    test != "" {
      message = message $0
      # A message of several lines starts on the line after the type of its exception.
      if (message !~ /: $/) report()
    }
    END {
      report()
      printf "stardust: %d%% done after %d min; %d tests have run, %d failed", 100 * done / total, elapsed / 60, tests, failed
      if (named) printf " (%s%s)", names, (named > max_names ? ", ..." : "")
      if (done >= total / 5) printf "; about %d min left", elapsed * (total - done) / done / 60 + 1
      print ""
    }' scripts/test-times.txt "$REPORTED" -
