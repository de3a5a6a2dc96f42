/**
 * The JSON mappers that the modules share.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.json;
