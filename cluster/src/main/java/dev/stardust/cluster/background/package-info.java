/**
 * The runtime for background work: one timer, one pool of threads, and the lanes that components run their tasks on.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.background;
