#!/bin/sh
# Prints "intact" if all documents are unchanged, and the disk has the same data as the page cache.
set -eu

checksums.sh | diff /seed/checksums -

# A periodic checkpoint would otherwise keep writing to the files for minutes.
psql -h /tmp -U postgres -qc checkpoint

same_on_disk() {
  dd if="$1" iflag=direct bs=4M status=none | cmp - "$1"
}
# PostgreSQL may write to a file between the two reads, so only a repeated difference counts.
find /data -type f -size +1M | while read -r file; do
  same_on_disk "$file" >/dev/null 2>&1 || same_on_disk "$file"
done
echo intact
