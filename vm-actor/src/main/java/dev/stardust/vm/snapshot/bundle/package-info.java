/**
 * Reads and writes bundles: single .smolmachine files that carry a VM to another cluster, optionally signed and
 * encrypted. See {@code docs/internals/formats-bundle.md}.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.snapshot.bundle;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
