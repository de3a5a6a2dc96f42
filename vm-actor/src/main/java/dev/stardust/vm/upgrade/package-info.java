/**
 * Derives the values that earlier releases did not store. Raft logs, backups and bundles can bring such data at any time, so
 * it is converted when it is read.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.upgrade;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
