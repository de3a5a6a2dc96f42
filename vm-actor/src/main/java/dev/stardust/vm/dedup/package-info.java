/**
 * Background deduplication of guest writes, and the disk usage of a host.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.dedup;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
