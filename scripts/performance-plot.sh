#!/usr/bin/env bash
# Draws the ratios in the results table of docs/internals/performance.md as an SVG plot.
# Usage: performance-plot.sh [OUTPUT]    (default: docs/images/performance.svg)
set -euo pipefail
root=$(dirname "$0")/..
output=${1:-$root/docs/images/performance.svg}

# The C locale keeps the decimal point. The plot is written only once it is complete.
svg=$(LC_ALL=C awk -F ' *[|] *' '
  function escaped(text) {
    gsub(/[`*]/, "", text)
    gsub(/&/, "\\&amp;", text)
    gsub(/</, "\\&lt;", text)
    return text
  }
  function fail(message) {
    print "performance-plot.sh: " message > "/dev/stderr"
    failed = 1
    exit 1
  }
  function label(x, y, anchor, text) {
    printf "<text x=\"%d\" y=\"%d\" text-anchor=\"%s\">%s</text>\n", x, y, anchor, text
  }

  /^#/ { inResults = ($0 == "## Results") }
  inResults && /^[|] \[/ && $8 != "" {
    if ($8 !~ /^[0-9]+(\.[0-9]+)?$/ || $8 + 0 == 0) fail("the ratio of \"" $3 "\" is not a positive number: " $8)
    rows++
    topic[rows] = substr($2, 2, index($2, "]") - 2)
    name[rows] = escaped($3)
    note[rows] = $8 " &#215; " escaped(substr($7, 1, index($7, ":") - 1))
    # The lead in doublings. A rate is better when it is higher, and every other figure when it is lower.
    lead[rows] = ($6 ~ /\/s/ ? 1 : -1) * log($8) / log(2)
    while (lead[rows] > steps || -lead[rows] > steps) steps++
  }

  END {
    if (failed) exit 1
    if (!rows) fail("found no ratios under \"## Results\"")
    if (!steps) steps = 1
    width = 1110; middle = 720; half = 170; top = 56; pitch = 22
    bottom = top + rows * pitch
    printf "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" role=\"img\"", width, bottom + 12
    print " font-family=\"sans-serif\" font-size=\"13\" fill=\"#1f2328\">"
    print "<title>How far Stardust is ahead of or behind its peers, on a logarithmic scale</title>"
    # An image cannot know the theme of its page, so the plot has its own background.
    print "<rect width=\"100%\" height=\"100%\" rx=\"6\" fill=\"#f6f8fa\"/>"
    label(middle - 12, 22, "end", "&#8592; Stardust is behind")
    label(middle + 12, 22, "start", "Stardust is ahead &#8594;")
    label(middle + half + 24, top - 10, "start", "ratio")
    for (step = -steps; step <= steps; step++) {
      x = middle + step * half / steps
      printf "<path d=\"M%d %dV%d\" stroke=\"%s\"/>\n", x, top - 4, bottom, step ? "#d0d7de" : "#57606a"
      label(x, top - 10, "middle", 2 ^ (step < 0 ? -step : step) "&#215;")
    }
    for (row = 1; row <= rows; row++) {
      y = top + (row - 1) * pitch
      if (topic[row] != topic[row - 1]) {
        printf "<path d=\"M12 %dH%d\" stroke=\"#d0d7de\"/>\n", y, width - 12
        label(12, y + 15, "start", "<tspan font-weight=\"bold\">" escaped(topic[row]) "</tspan>")
      }
      label(middle - half - 10, y + 15, "end", name[row])
      behind = lead[row] < 0
      size = int((behind ? -lead[row] : lead[row]) * half / steps + 0.5)
      printf "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"12\" fill=\"%s\"/>\n",
        behind ? middle - size : middle, y + 5, size, behind ? "#d55e00" : "#0072b2"
      label(middle + half + 24, y + 15, "start", note[row])
    }
    print "</svg>"
  }
' "$root/docs/internals/performance.md")
printf '%s\n' "$svg" >"$output"
