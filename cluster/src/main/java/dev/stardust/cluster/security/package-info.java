/** A cluster's authority, the certificates of its nodes, and tokens to join with. */
package dev.stardust.cluster.security;
