/**
 * Keeps one host's copies of replicated volumes and disks, and connects their state machines to files, sockets and the
 * cluster state.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.storage.mirror;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
