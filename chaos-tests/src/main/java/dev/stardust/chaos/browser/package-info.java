/**
 * A browser for the tests and the benchmark of the dashboard.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.browser;
