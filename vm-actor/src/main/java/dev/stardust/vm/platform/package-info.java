/**
 * The data directory's layout, and the helpers for files and processes that the node and its workers share.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.platform;

import static dev.stardust.vm.platform.ProcessKind.BOTH;
