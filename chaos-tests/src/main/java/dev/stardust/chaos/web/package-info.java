/**
 * A real web server for tests and benchmarks.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.web;
