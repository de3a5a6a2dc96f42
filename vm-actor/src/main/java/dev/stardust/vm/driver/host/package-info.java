/**
 * The node's side of drivers: the {@code Driver} interface, and the code that the drivers of hypervisors share.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.driver.host;
