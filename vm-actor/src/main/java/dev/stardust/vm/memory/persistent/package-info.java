/**
 * The node's side of persistent memory: chooses the save that a VM starts with, and records and copies its saves.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.memory.persistent;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
