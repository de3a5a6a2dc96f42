/**
 * The layout of a node's data directory.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.layout;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
