/**
 * The interface behind which the hypervisors differ. Other code asks a driver for its capabilities, not for its name.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.driver;
