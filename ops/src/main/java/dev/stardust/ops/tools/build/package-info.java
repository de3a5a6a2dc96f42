/**
 * Builds Debian and BusyBox disk images and downloads Debian kernels, for {@code stardust image build} and the demo.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.tools.build;
