/**
 * The parts of disk mirroring that workers and nodes share: the messages, the source that writes to the primary copy,
 * the dirty regions, and the connections.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.worker.mirror;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import dev.stardust.vm.platform.RunsIn;
