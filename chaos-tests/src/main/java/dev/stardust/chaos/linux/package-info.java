/**
 * Provides helpers for tests with Linux guests: a small container image and a pseudo-terminal.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.linux;
