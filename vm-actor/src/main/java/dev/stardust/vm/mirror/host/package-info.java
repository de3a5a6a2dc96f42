/**
 * Keeps one host's copies of replicated volumes and disks, and connects their state machines to files, sockets and the
 * cluster state.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.mirror.host;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
