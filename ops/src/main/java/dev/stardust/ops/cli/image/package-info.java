/**
 * The commands that import, build, pull, push and sign images and kernels.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cli.image;
