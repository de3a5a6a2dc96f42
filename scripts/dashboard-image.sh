#!/usr/bin/env bash
# Takes the README's screenshot of the dashboard again, from a real cluster of three nodes.
set -euo pipefail
cd "$(dirname "$0")/.."
./stardust test --only 'DashboardViewsTest#aMigrationIsSeenMoving'
install -D -m 644 target/reports/dashboard/readme.png docs/images/dashboard.png
