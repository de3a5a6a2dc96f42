/**
 * Inspects disk images and kernel files during import, and decides how an image boots. Image file formats are in {@code
 * dev.stardust.chunk.format}.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.boot;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
