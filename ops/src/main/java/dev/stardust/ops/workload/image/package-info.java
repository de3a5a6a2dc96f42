/**
 * The services for images, kernels and bases: import, pull, push, commit and removal.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.image;
