/**
 * The services behind the dashboard's views: the map, the problems, and the load over time.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster.overview;
