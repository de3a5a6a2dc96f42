/**
 * The layout of a node's data directory.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.layout;
