/**
 * The schema of the cluster state (its keys and value types), and each node's parsed, continuously updated view of it.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.catalog;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
