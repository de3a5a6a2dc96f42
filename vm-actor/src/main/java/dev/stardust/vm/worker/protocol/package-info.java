/**
 * The connection between a node and a worker: its messages, the operations on machines, and the files that both sides
 * read.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.worker.protocol;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
