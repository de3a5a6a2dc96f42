/**
 * The node's side of drivers: the {@code Driver} interface, and the code that the drivers of hypervisors share.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.driver.host;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
