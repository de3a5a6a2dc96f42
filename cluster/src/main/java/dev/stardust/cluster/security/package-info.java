/**
 * The cluster's certificate authority, node certificates, join tokens and stream encryption.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.security;
