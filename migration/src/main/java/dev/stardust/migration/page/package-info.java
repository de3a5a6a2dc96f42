/**
 * Encodes and decodes the memory pages, disk blocks and device state of a live migration.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.migration.page;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
