/** The cluster's certificate authority, node certificates, join tokens and stream encryption. */
package dev.stardust.cluster.security;
