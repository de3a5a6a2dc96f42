/** The container driver's profile, and a container's machine in its worker. Internal: not part of the supported API. */
package dev.stardust.vm.container;
