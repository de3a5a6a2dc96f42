/**
 * Builds Debian and BusyBox disk images and downloads Debian kernels, for {@code stardust image build} and the demo.
 */
package dev.stardust.ops.build;
