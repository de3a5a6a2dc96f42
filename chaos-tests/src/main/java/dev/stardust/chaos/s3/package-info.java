/**
 * An S3 server and a fault-injecting HTTP proxy on loopback, for tests and benchmarks.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.s3;
